/** Tests seeks of the workers' group that skip the events of runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { busyFor, ignoreFailures, openLibrary } from "../../../test/support/library-database.ts";
import { RUNS_PER_OPERATION } from "../../models/events/runs/key-slots.ts";
import { defineWorkflow } from "./define-workflow.ts";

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
