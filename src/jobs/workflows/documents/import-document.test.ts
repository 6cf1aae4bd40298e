import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { ignoreFailures, openLibrary } from "../../../../test/support/library-database.ts";
import { defineWorkflow } from "../define-workflow.ts";
import type { RunDocument } from "./run-document.ts";

const topic = "workflow.w";
const resume = { topic, id: "a", payload: "null", meta: { "cronos.resume": "1" } };
const done = { kind: "step", state: "done", startedAt: 0, failures: 0, after: 0 } as const;

const workflow = defineWorkflow("w", async (flow) => [
  await flow.step("price", () => "repeated"),
  await flow.waitFor("paid"),
]);

/** Stores a run as 0.2.0 does, after its first step. */
async function openWithDocument(t: TestContext, fields: Partial<RunDocument> = {}) {
  const db = await openLibrary(t);
  const documents = db.bucket<RunDocument>(topic);
  const steps = [{ ...done, name: "price", result: "5", sequence: 1 }];
  const run = {
    _id: "a",
    state: "running",
    input: "null",
    createdAt: 1,
    retentionMs: 1000,
  } as const;
  await documents.insert({ ...run, steps, signals: [], revision: 2, claims: 0, ...fields });
  return { db, documents };
}

test("0.2.0 can signal and read an imported run, but cannot claim it", async (t) => {
  const { db, documents } = await openWithDocument(t);
  await db.events.publish(resume);
  const handle = await db.workflows.start(workflow, "a", undefined);
  await db.workflows.fork(workflow, "a", { id: "b" });
  const listed = async () =>
    (await db.workflows.list("w", { order: "newest" })).items.map(({ id }) => id);
  assert.deepEqual(await listed(), ["b", "a"]);
  db.workflows.work(workflow);
  await db.clock.advance(0);
  assert.deepEqual(await listed(), ["b", "a"]);
  await assert.rejects(documents.updateOne({ _id: "a" }, { $inc: { claims: 1 } }));
  const mirror = await documents.findOne({ _id: "a" });
  assert.deepEqual([mirror?.state, mirror?.steps[1]?.signal], ["waiting", "paid"]);
  await documents.updateOne(
    { _id: "a" },
    { $push: { signals: { name: "paid", data: "7", at: 2 } } },
  );
  await db.events.publish(resume, { replace: "unless-running" });
  assert.deepEqual(await handle.result(), [5, 7]);
  assert.equal((await documents.findOne({ _id: "a" }))?.result, "[5,7]");
});

test("0.2.0 can neither drop a new run nor start it again", async (t) => {
  const db = await openLibrary(t);
  const old = db.events.work({ topic }, ({ meta }) => assert.ok(meta["cronos.resume"]));
  const handle = await db.workflows.start(workflow, "a", undefined);
  await db.workflows.signal(workflow, "a", "paid", 1);
  await db.clock.advance(1000);
  const restart = db.transact((tx) => tx.events.publish(resume, { replace: true }));
  await assert.rejects(restart, { code: "ALREADY_EXISTS" });
  await old.close();
  db.workflows.work(workflow);
  await db.clock.advance(1000);
  assert.deepEqual(await handle.result(), ["repeated", 1]);
});

test("the dead letter of a compensated or expired run of 0.2.0 stays dead", async (t) => {
  const failed = { ...done, name: "price", state: "failed", error: "No", sequence: 1 } as const;
  const steps = [failed, { ...done, name: "refund", after: 1, sequence: 2 }];
  const { db, documents } = await openWithDocument(t, {
    state: "failed",
    steps,
    retrySteps: ["price"],
  });
  const old = db.events.work({ topic }, (event) => event.nack("No", { final: true }));
  const { partition, offset } = await db.events.publish(resume);
  await documents.updateOne({ _id: "a" }, { $set: { deadLetter: `${partition}:${offset}` } });
  await db.events.publish({ topic, id: "expired", payload: "null" });
  await db.clock.advance(0);
  await old.close();
  db.workflows.work(workflow, ignoreFailures);
  assert.equal(await db.events.redriveDeadLetters({ topic }), 2);
  await db.clock.advance(0);
  assert.match(String((await db.events.result(topic, "expired"))?.error), /has expired/);
  assert.match(String((await db.events.result(topic, "a"))?.error), /with force/);
  await db.workflows.signal(workflow, "a", "paid", 1);
  assert.ok(await db.workflows.retry(workflow, "a", { force: true }));
  await db.clock.advance(1);
  assert.deepEqual(await db.workflows.handle(workflow, "a").result(), ["repeated", 1]);
});

test("the timeout of a retried run of 0.2.0 without steps counts from its import", async (t) => {
  const { db } = await openWithDocument(t, { state: "failed", steps: [], retentionMs: 60_000 });
  const timed = defineWorkflow("w", (flow) => flow.sleep("s", 500), { timeoutMs: 1000 });
  assert.ok(await db.workflows.retry(timed, "a"));
  db.workflows.work(timed);
  await db.clock.advance(2000);
  assert.equal((await db.workflows.get(timed, "a"))?.state, "completed");
});
