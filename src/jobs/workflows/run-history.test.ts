import assert from "node:assert/strict";
import { test } from "node:test";
import { latch, openLibrary, ignoreFailures } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";

test("a worker that has lost its run cannot commit a step", async (t) => {
  const db = await openLibrary(t);
  const stalled = latch();
  const entered = latch();
  let calls = 0;
  const workflow = defineWorkflow("w", (flow) => {
    return flow.transact("pay", async (tx) => {
      entered.open();
      if (calls++ === 0) await stalled.opened;
      await tx.keys().increment("paid", 1n);
    });
  });
  const worker = db.workflows.work(workflow, { concurrency: 2, ...ignoreFailures });
  const handle = await db.workflows.start(workflow, "a", undefined);
  await entered.opened;
  await db.events.reschedule({ topic: "workflow.w", ids: ["a"] }, db.clock.now());
  await handle.result();
  stalled.open();
  await worker.close();
  assert.equal(String(await db.keys.get("paid")), "1");
});

test("a step whose result would overfill the history fails", async (t) => {
  const db = await openLibrary(t);
  const workflow = defineWorkflow("w", async (flow) => {
    for (let n = 0; ; n++) await flow.step(`${n}`, () => "x".repeat(1_000_000));
  });
  db.workflows.work(workflow, ignoreFailures);
  const handle = await db.workflows.start(workflow, "a", undefined);
  await assert.rejects(handle.result(), /Step "4" failed: .* at most 4194304 bytes/);
});
