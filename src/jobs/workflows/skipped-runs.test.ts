/** Tests seeks of the workers' group that skip the events of runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { busyFor, ignoreFailures, openLibrary } from "../../../test/support/library-database.ts";
import { RUNS_PER_OPERATION } from "../../models/events/runs/key-slots.ts";
import { defineJob } from "../define-job.ts";
import { defineWorkflow } from "./define-workflow.ts";

type MemoryDatabase = Awaited<ReturnType<typeof openLibrary>>;

const topic = "workflow.order";

async function openShop(t: TestContext) {
  const db = await openLibrary(t);
  const log: string[] = [];
  const order = defineWorkflow(
    "order",
    async (flow, name: string) => {
      await flow.step("reserve", () => void log.push(`reserve ${name}`), {
        undo: () => log.push(`release ${name}`),
      });
      await flow.sleep("pack", 1000);
      await flow.step("ship", () => busyFor(db, 1000));
    },
    { key: () => "stock", perKey: { runs: 1 } },
  );
  await db.events.createGroup("workers", topic);
  const skip = (group = "workers") => db.events.seekGroup(group, topic, { position: "latest" });
  const stateOf = async (id: string) => (await db.workflows.get(order, id))?.state;
  return { db, log, order, skip, stateOf };
}

for (const state of ["due", "executing"]) {
  test(`a seek cancels a run that is ${state}, undoes its steps and frees its slot`, async (t) => {
    const { db, log, order, skip, stateOf } = await openShop(t);
    db.workflows.work(order, ignoreFailures);
    const handle = await db.workflows.start(order, "a", "a");
    await db.workflows.start(order, "b", "b");
    await db.clock.advance(500);
    await db.events.pauseTopic(topic, state === "due");
    await db.clock.advance(1000);
    await skip();
    await db.events.pauseTopic(topic, false);
    await db.clock.advance(10_000);
    assert.deepEqual([await stateOf("a"), await stateOf("b")], ["cancelled", "completed"]);
    assert.deepEqual(log, ["reserve a", "release a", "reserve b"]);
    await assert.rejects(handle.result(), { state: "cancelled" });
    assert.equal(await db.workflows.retry(order, "a"), true);
    await db.clock.advance(10_000);
    assert.equal(await stateOf("a"), "completed");
  });
}

test("a seek cancels many runs in pages, and keeps those that are not due", async (t) => {
  const { db, skip } = await openShop(t);
  const plain = defineWorkflow("order", () => Promise.resolve());
  const ids = Array.from({ length: 2.5 * RUNS_PER_OPERATION }, (_, at) => at);
  const options = (at: number) => ({ in: at % 5 === 0 ? 60_000 : 0 });
  await Promise.all(ids.map((at) => db.workflows.start(plain, `${at}`, undefined, options(at))));
  await skip();
  await db.clock.advance(1000);
  const runs = await Promise.all(ids.map((at) => db.workflows.get(plain, `${at}`)));
  assert.deepEqual(
    runs.map((run) => run?.state),
    ids.map((at) => (at % 5 === 0 ? "waiting" : "cancelled")),
  );
});

test("a new group that starts at the end cancels the runs that it skips", async (t) => {
  const { db, order, stateOf } = await openShop(t);
  await db.events.deleteGroup("workers", topic);
  await db.workflows.start(order, "a", "a");
  const raw = db.events.work({ topic, from: "latest" }, () => {});
  await db.clock.advance(100);
  await raw.close();
  db.workflows.work(order);
  await db.workflows.start(order, "b", "b");
  await db.clock.advance(10_000);
  assert.deepEqual([await stateOf("a"), await stateOf("b")], ["cancelled", "completed"]);
});

test("a batch's child that no worker has seen is skipped and replayed like a job", async (t) => {
  const { db, order, skip, stateOf } = await openShop(t);
  const ids = ["skipped", "withdrawn", "cancelled"];
  const children = ids.map((id) => order.call(id, { id }));
  // oxlint-disable-next-line unicorn/no-thenable
  await db.jobs.batch("b", children, { then: defineJob("join").call(undefined) });
  await db.events.cancel({ topic, ids: ["withdrawn"] });
  await db.workflows.cancel(order, "cancelled");
  await db.clock.advance(100);
  await skip();
  await db.clock.advance(1000);
  assert.deepEqual(await Promise.all(ids.map(stateOf)), [undefined, undefined, "cancelled"]);
  db.workflows.work(order);
  await db.events.seekGroup("workers", topic, { position: "earliest" });
  await db.clock.advance(10_000);
  assert.deepEqual(await Promise.all(ids.map(stateOf)), ["completed", undefined, "cancelled"]);
  assert.equal((await db.jobs.batchState("b"))?.cancelled, 3);
});

test("a seek backwards, or of another group, cancels no run", async (t) => {
  const { db, log, order, skip, stateOf } = await openShop(t);
  await db.events.createGroup("audit", topic);
  await db.workflows.start(order, "a", "a");
  await skip("audit");
  db.workflows.work(order, ignoreFailures);
  await db.clock.advance(1500);
  await db.events.seekGroup("workers", topic, { position: "earliest" });
  await db.clock.advance(10_000);
  assert.deepEqual([await stateOf("a"), log], ["completed", ["reserve a"]]);
});

test("a seek of another group cancels no run before the first worker", async (t) => {
  const { db, order, skip, stateOf } = await openShop(t);
  await db.events.deleteGroup("workers", topic);
  await db.workflows.start(order, "a", "a");
  await db.events.createGroup("audit", topic);
  await skip("audit");
  db.workflows.work(order);
  await db.clock.advance(10_000);
  assert.equal(await stateOf("a"), "completed");
});

const beyondPending = {
  "an offset": async (db: MemoryDatabase, name: string) => {
    const partitions = await db.events.listPartitions(name);
    return { offset: Math.max(...partitions.map(({ highWatermark }) => highWatermark)) };
  },
  "a future time": (db: MemoryDatabase) => Promise.resolve({ time: db.clock.now() + 5000 }),
};

for (const [target, positionIn] of Object.entries(beyondPending)) {
  const seek = async (db: MemoryDatabase, name = topic) =>
    db.events.seekGroup("workers", name, { position: await positionIn(db, name) });

  test(`a seek to ${target} cancels a run whose sleep it skips`, async (t) => {
    const { db, log, order, stateOf } = await openShop(t);
    db.workflows.work(order, ignoreFailures);
    const handle = await db.workflows.start(order, "a", "a");
    await db.workflows.start(order, "b", "b");
    await db.clock.advance(500);
    await seek(db);
    await db.clock.advance(10_000);
    // The second run was waiting for the key's slot, which needs no event to become due.
    assert.deepEqual([await stateOf("a"), await stateOf("b")], ["cancelled", "completed"]);
    assert.deepEqual(log, ["reserve a", "release a", "reserve b"]);
    await assert.rejects(handle.result(), { state: "cancelled" });
    assert.equal(await db.workflows.retry(order, "a"), true);
    await db.clock.advance(10_000);
    assert.equal(await stateOf("a"), "completed");
  });

  test(`a seek to ${target} ends the waits for the pending jobs that it skips`, async (t) => {
    const db = await openLibrary(t);
    const [child, join] = [defineJob("child"), defineJob("join")];
    const ended: unknown[] = [];
    db.jobs.work(child, {}, () => void ended.push("child"));
    db.jobs.work(join, {}, () => void ended.push("join"));
    const handle = await db.jobs.add(child, undefined, { in: 1000 });
    void handle.result().then((result) => ended.push(result));
    // oxlint-disable-next-line unicorn/no-thenable
    await db.jobs.batch("b", [child.call(undefined, { in: 1000 })], { then: join.call(undefined) });
    await seek(db, "child");
    await db.clock.advance(10_000);
    assert.deepEqual(new Set(ended), new Set([undefined, "join"]));
  });

  test(`a run that is a join is cancelled when it becomes due behind ${target}`, async (t) => {
    const { db, order, stateOf } = await openShop(t);
    const child = defineJob("child");
    db.workflows.work(order, ignoreFailures);
    // oxlint-disable-next-line unicorn/no-thenable
    await db.jobs.batch("b", [child.call(undefined)], { then: order.call("a", { id: "a" }) });
    await db.workflows.signal(order, "a", "note", 1);
    await seek(db);
    db.jobs.work(child, {}, () => {});
    await db.clock.advance(10_000);
    assert.equal(await stateOf("a"), "cancelled");
  });
}

for (const count of [1, 200]) {
  test(`a reschedule of ${count} runs to a time that a seek has skipped cancels them`, async (t) => {
    const { db } = await openShop(t);
    const plain = defineWorkflow("order", () => Promise.resolve());
    const ids = Array.from({ length: count }, (_, at) => `r${at}`);
    await Promise.all(ids.map((id) => db.workflows.start(plain, id, undefined, { in: 60_000 })));
    const states = async () => {
      const runs = await Promise.all(ids.map((id) => db.workflows.get(plain, id)));
      return [...new Set(runs.map((run) => run?.state))];
    };
    await db.events.seekGroup("workers", topic, { position: { time: db.clock.now() + 5000 } });
    await db.clock.advance(1000);
    assert.deepEqual(await states(), ["waiting"]);
    await db.transact(async (tx) => {
      await tx.events.reschedule({ topic, prefix: "r" }, db.clock.now() + 1000);
    });
    await db.clock.advance(10_000);
    assert.deepEqual(await states(), ["cancelled"]);
  });
}

test("a run whose timeout a seek has skipped still continues on a signal", async (t) => {
  const db = await openLibrary(t);
  const order = defineWorkflow("order", (flow) => flow.waitFor("paid", { timeoutMs: 4000 }));
  db.workflows.work(order, ignoreFailures);
  for (const id of ["a", "b"]) await db.workflows.start(order, id, undefined);
  await db.clock.advance(100);
  await db.events.seekGroup("workers", topic, { position: { time: db.clock.now() + 5000 } });
  await db.clock.advance(1000);
  await db.workflows.signal(order, "a", "paid", 1);
  await db.clock.advance(10_000);
  const runs = await Promise.all(["a", "b"].map((id) => db.workflows.get(order, id)));
  assert.deepEqual(
    runs.map((run) => run?.state),
    ["completed", "cancelled"],
  );
});
