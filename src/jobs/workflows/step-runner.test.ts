import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, openLibrary } from "../../../test/support/library-database.ts";
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import { defineWorkflow } from "./define-workflow.ts";

test("a step is retried after its backoff, and its last error can be caught", async (t) => {
  const db = await openLibrary(t);
  const start = db.clock.now();
  const days: number[] = [];
  const charge = async (tx: RemoteTransaction): Promise<void> => {
    days.push((db.clock.now() - start) / dayMs);
    await tx.keys().set("charged", 1);
    throw new Error("Declined");
  };
  const workflow = defineWorkflow("w", (flow) => {
    const retry = { attempts: 3, backoffMs: [dayMs, 3 * dayMs] };
    return flow.transact("charge", charge, retry).catch(String);
  });
  db.workflows.work(workflow);
  const handle = await db.workflows.start(workflow, "a", undefined);
  await db.clock.advance(5 * dayMs);
  assert.equal(await handle.result(), 'StepError: Step "charge" failed: Error: Declined');
  assert.deepEqual([days, await db.keys.get("charged")], [[0, 1, 4], undefined]);
});

test("a timeout depends on when the signal was sent, not on when a worker resumes", async (t) => {
  const db = await openLibrary(t);
  const workflow = defineWorkflow("w", async (flow) => [
    await flow.waitFor("paid", { timeoutMs: 1000 }),
    await flow.waitFor("paid", { timeoutMs: 0, name: "again" }),
  ]);
  const worker = db.workflows.work(workflow);
  const early = await db.workflows.start(workflow, "early", undefined);
  const late = await db.workflows.start(workflow, "late", undefined);
  await db.clock.advance(500);
  await worker.close();
  await db.workflows.signal(workflow, "early", "paid", 1);
  await db.clock.advance(dayMs);
  await db.workflows.signal(workflow, "late", "paid", 2);
  db.workflows.work(workflow);
  assert.deepEqual(
    [await early.result(), await late.result()],
    [
      [1, null],
      [null, 2],
    ],
  );
});
