/** Tests runs that a worker loses while a step with an undo function is executing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { busyFor, ignoreFailures, openLibrary } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";

const topic = "workflow.order";
const undoneLast = ["begin", "end", "begin", "end", "release"];

/** Starts the run "a". The first call of its step takes `firstMs`, and ignores its signal. */
async function openShop(t: TestContext, firstMs: number) {
  const db = await openLibrary(t);
  const log: string[] = [];
  const order = defineWorkflow("order", async (flow) => {
    const reserve = async () => {
      await busyFor(db, log.push("begin") === 1 ? firstMs : 100);
      log.push("end");
    };
    await flow.step("reserve", reserve, { undo: () => log.push("release") });
  });
  const work = () => db.workflows.work(order, ignoreFailures);
  const worker = work();
  await db.workflows.start(order, "a", undefined);
  await db.clock.advance(500);
  const seek = (position: "latest" | "earliest") =>
    db.events.seekGroup("workers", topic, { position });
  const stateOf = async (id: string) => (await db.workflows.get(order, id))?.state;
  return { db, log, order, worker, work, seek, stateOf };
}

for (const state of ["open", "closing"]) {
  test(`the undo of a skipped run waits for the step of a worker that is ${state}`, async (t) => {
    const { db, log, worker, work, seek, stateOf } = await openShop(t, 5000);
    work();
    if (state === "closing") void worker.close();
    await db.clock.advance(500);
    await seek("latest");
    await db.clock.advance(10_000);
    assert.deepEqual([log, await stateOf("a")], [undoneLast, "cancelled"]);
  });
}

for (const way of ["a seek backwards", "a reschedule"]) {
  test(`the undo of a cancel after ${way} waits for the lost step`, async (t) => {
    const { db, log, order, work, seek } = await openShop(t, 5000);
    work();
    if (way === "a reschedule") await db.events.reschedule({ topic, ids: ["a"] }, db.clock.now());
    else await seek("earliest");
    await db.clock.advance(50);
    await db.workflows.cancel(order, "a");
    await db.clock.advance(10_000);
    assert.deepEqual(log, undoneLast);
  });
}

test("a step that hangs delays the undo by about a minute", async (t) => {
  const { db, seek, stateOf } = await openShop(t, 1e9);
  await seek("latest");
  await db.clock.advance(59_000);
  assert.equal(await stateOf("a"), "running");
  await db.clock.advance(12_000);
  assert.equal(await stateOf("a"), "cancelled");
});

for (const end of ["a cancel without undo", "the deletion of the topic"]) {
  test(`${end} frees the worker for the next run`, async (t) => {
    const { db, order, stateOf } = await openShop(t, 1e9);
    if (end.includes("cancel")) await db.workflows.cancel(order, "a", { undo: false });
    else await db.events.deleteTopic(topic);
    await db.workflows.start(order, "b", undefined);
    await db.clock.advance(2000);
    assert.equal(await stateOf("b"), "completed");
  });
}
