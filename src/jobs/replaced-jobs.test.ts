/** Steps, batches and handles whose job is replaced. */
// oxlint-disable unicorn/no-thenable -- `then` is an option of jobs.batch()
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { spyOnAppliedDrafts } from "../../test/support/applied-drafts.ts";
import { busyFor, ignoreFailures, openLibrary } from "../../test/support/library-database.ts";
import { PermanentError } from "../base/permanent-error.ts";
import { defineJob } from "./define-job.ts";
import { defineWorkflow } from "./workflows/define-workflow.ts";

type Library = Awaited<ReturnType<typeof openLibrary>>;

const ship = defineJob<string, string>("ship");
const join = defineJob<null, unknown[]>("join");
const { topic } = ship;
const waiters = ["step", "batch"] as const;

/** Makes a step or a batch wait for the job "s", which is due in a second and takes another. */
async function openShop(t: TestContext, waiter: (typeof waiters)[number], oldError?: Error) {
  const db = await openLibrary(t);
  const log: string[] = [];
  const options = { id: "s", in: 1000 };
  const order = defineWorkflow("order", async (flow) => {
    await flow.step("charge", () => 1, { undo: () => log.push("refund") });
    log.push(`got ${await flow.job("ship", ship, "old", options)}`);
  });
  db.workflows.work(order, ignoreFailures);
  db.jobs.work(ship, ignoreFailures, async (address) => {
    await busyFor(db, 1000);
    if (address === "old" && oldError !== undefined) throw oldError;
    log.push(address);
    return address;
  });
  db.jobs.work(join, {}, async (_data, run) => {
    for await (const { state, result } of run.children()) log.push(`got ${result ?? state}`);
    return [];
  });
  if (waiter === "step") await db.workflows.start(order, "1", undefined);
  else await db.jobs.batch("b", [ship.call("old", options)], { then: join.call(null) });
  await db.clock.advance(0);
  return { db, log };
}

const later = { id: "s", in: 5000 };
const event = (address: string) => ({ topic, ...later, payload: JSON.stringify(address) });
const replacements: Record<string, (db: Library) => Promise<unknown>> = {
  "replace: true": (db) => db.jobs.add(ship, "new", { ...later, replace: true }),
  "unless-running": (db) => db.jobs.add(ship, "new", { ...later, replace: "unless-running" }),
  maxWaitMs: (db) => db.jobs.add(ship, "new", { ...later, replace: true, maxWaitMs: 4000 }),
  "another priority": (db) => db.jobs.add(ship, "new", { ...later, replace: true, priority: 3 }),
  "publishBatch()": (db) => db.events.publishBatch([event("x"), event("new")], { replace: true }),
  "a transaction": (db) =>
    db.transact((tx) => void tx.jobs.add(ship, "new", { ...later, replace: true })),
  "an async transaction": (db) =>
    db.transact(async (tx) => {
      for (const address of ["x", "new"])
        await tx.jobs.add(ship, address, { ...later, replace: true });
    }),
};

for (const waiter of waiters) {
  for (const [name, replace] of Object.entries(replacements)) {
    test(`a ${waiter} and a handle follow a replacement by ${name}`, async (t) => {
      const { db, log } = await openShop(t, waiter);
      const result = db.jobs.handle(ship, "s").result();
      await replace(db);
      await db.clock.advance(10_000);
      assert.deepEqual([log, await result], [["new", "got new"], "new"]);
    });
  }

  const dead = waiter === "step" ? "refund" : "got dead";
  for (const [end, error, expected] of [
    ["succeeds", undefined, ["old", "got old", "new"]],
    ["is retried", new Error("Down"), ["new", "got new"]],
    ["fails", new PermanentError("Down"), [dead, "new"]],
  ] as const) {
    test(`a ${waiter} has one outcome if its running job gets successors and ${end}`, async (t) => {
      const { db, log } = await openShop(t, waiter, error);
      await db.clock.advance(1500);
      for (const address of ["x", "new"])
        await db.jobs.add(ship, address, { ...later, replace: "unless-running" });
      await db.clock.advance(10_000);
      assert.deepEqual(log, expected);
    });
  }

  test(`a ${waiter} follows the replacement of a running job through a reschedule`, async (t) => {
    const { db, log } = await openShop(t, waiter, new Error("Aborted"));
    await db.clock.advance(1500);
    await db.events.pauseTopic(topic, true);
    await db.jobs.add(ship, "new", { id: "s", replace: true });
    await db.clock.advance(100);
    await db.events.reschedule({ topic, ids: ["s"] }, db.clock.now() + 1000);
    await db.events.pauseTopic(topic, false);
    await db.clock.advance(10_000);
    assert.deepEqual(log, ["new", "got new"]);
  });

  test(`a ${waiter} learns that the replacement was cancelled`, async (t) => {
    const { db, log } = await openShop(t, waiter);
    const handle = await db.jobs.add(ship, "new", { ...later, replace: true });
    await db.clock.advance(100);
    assert.deepEqual(log, []);
    await handle.cancel();
    await db.clock.advance(10_000);
    assert.deepEqual(log, [waiter === "step" ? "refund" : "got cancelled"]);
  });

  for (const replace of [true, "unless-running"] as const) {
    test(`a ${waiter} follows a drafted replacement with replace: ${replace}`, async (t) => {
      const { db, log } = await openShop(t, waiter);
      const others = Array.from({ length: 1500 }, (_, n) => {
        return { ...event("other"), id: `${n}`, in: 60_000 };
      });
      await db.events.publishBatch(others);
      const result = db.jobs.handle(ship, "s").result();
      const applied = spyOnAppliedDrafts(t);
      await db.transact(async (tx) => {
        for (const each of [...others, event("new")]) await tx.events.publish(each, { replace });
      });
      assert.equal(applied.mock.calls.at(-1)?.result, 1501);
      await db.clock.advance(10_000);
      assert.deepEqual([log, await result], [["new", "got new"], "new"]);
    });
  }
}

for (const afterMs of [0, 1500]) {
  test(`a cancelled run cancels its job and a replacement added after ${afterMs} ms`, async (t) => {
    const { db, log } = await openShop(t, "step", new Error("Down"));
    await db.clock.advance(afterMs);
    await db.jobs.add(ship, "new", { ...later, replace: "unless-running" });
    await db.workflows.cancel("order", "1");
    assert.equal(await db.events.eventState(topic, "s"), undefined);
    await db.clock.advance(10_000);
    assert.deepEqual(log, ["refund"]);
  });
}

test("a cancelled run cancels the successor of a job that was replaced before", async (t) => {
  const { db, log } = await openShop(t, "step", new Error("Down"));
  await db.jobs.add(ship, "old", { id: "s", replace: "unless-running" });
  await db.clock.advance(500);
  await db.jobs.add(ship, "new", { ...later, replace: "unless-running" });
  await db.workflows.cancel("order", "1");
  await db.clock.advance(10_000);
  assert.deepEqual(log, ["refund"]);
});

test("a batch that cancels the rest cancels the successor of a running child", async (t) => {
  const db = await openLibrary(t);
  const begun: string[] = [];
  db.jobs.work(ship, { ...ignoreFailures, concurrency: 2 }, async (address) => {
    begun.push(address);
    await busyFor(db, address === "bad" ? 1000 : 2000);
    throw new PermanentError("Down");
  });
  const children = [ship.call("old", { id: "s" }), ship.call("bad", { in: 1 })];
  await db.jobs.batch("b", children, { then: join.call(null), onFailure: "cancel-rest" });
  await db.clock.advance(500);
  await db.jobs.add(ship, "new", { ...later, replace: "unless-running" });
  await db.clock.advance(10_000);
  const batch = await db.events.getBatch("b");
  assert.deepEqual([begun, batch?.dead, batch?.cancelled], [["old", "bad"], 1, 1]);
});

test("a redriven child and its separate debounced job both run, and the batch keeps its outcome", async (t) => {
  const { db, log } = await openShop(t, "batch", new PermanentError("Down"));
  await db.clock.advance(1500);
  await db.jobs.add(ship, "new", { ...later, replace: "unless-running" });
  await db.clock.advance(1000);
  assert.equal(await db.events.redriveDeadLetters({ topic }), 1);
  await db.clock.advance(10_000);
  const batch = await db.events.getBatch("b");
  assert.deepEqual([log, batch?.dead, batch?.done], [["got dead", "new"], 1, 0]);
});

test("a batch follows the successor of a run's event whose attempt fails", async (t) => {
  const db = await openLibrary(t);
  const echo = defineWorkflow("echo", async (_flow, text: string) => text);
  await db.jobs.batch("b", [echo.call("old", { id: "s" })], { then: join.call(null) });
  const failing = db.jobs.work(defineJob("workflow.echo"), ignoreFailures, async () => {
    await busyFor(db, 1000);
    throw new Error("Down");
  });
  await db.clock.advance(500);
  await db.events.publish(
    { ...event("new"), topic: "workflow.echo" },
    { replace: "unless-running" },
  );
  await db.clock.advance(1000);
  await failing.close();
  db.workflows.work(echo);
  await db.clock.advance(10_000);
  const { items } = await db.events.listBatchChildren({ id: "b" });
  assert.equal(items[0]?.result, '"new"');
});

test("a batch follows the replacement of a run that is only an event", async (t) => {
  const db = await openLibrary(t);
  const echo = defineWorkflow("echo", async (_flow, text: string) => text);
  db.workflows.work(echo);
  await db.jobs.batch("b", [echo.call("old", later)], { then: join.call(null) });
  await db.events.publish({ ...event("new"), topic: "workflow.echo" }, { replace: true });
  await db.clock.advance(10_000);
  const { items } = await db.events.listBatchChildren({ id: "b" });
  assert.equal(items[0]?.result, '"new"');
});
