import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary } from "../../test/support/library-database.ts";
import { defineJob } from "./define-job.ts";
import { defineWorkflow } from "./workflows/define-workflow.ts";

const double = defineJob<number, number>("double");
const echo = defineWorkflow("echo", (flow) => flow.waitFor("word"));

test("a synchronous transaction has jobs and workflows, in any namespace", async (t) => {
  const db = await openLibrary(t);
  await db.namespaces.create("shop");
  db.namespace("shop").jobs.work(double, {}, (n) => 2 * n);
  db.namespace("shop").workflows.work(echo);
  const [job, run] = await db.transact((tx) => {
    const started = tx.workflowsIn("shop").start(echo, "a", undefined);
    assert.equal(tx.workflowsIn("shop").signal(echo, "a", "word", "hi"), true);
    return [tx.jobsIn("shop").add(double, 21), started] as const;
  });
  assert.deepEqual([await job.result(), await run.result()], [42, "hi"]);
  assert.deepEqual(await db.events.listTopics(), []);
});

test("a start without await is committed whole, or fails its transaction", async (t) => {
  const db = await openLibrary(t);
  await db.transact(async (tx) => void tx.workflows.start(echo, "a", undefined));
  assert.equal(await db.events.eventState("workflow.echo", "a"), "ready");
  const careless = db.transact(async (tx) => {
    await tx.jobs.add(double, 1, { id: "j" });
    void tx.workflows.signal(echo, "unknown", "word");
  });
  await assert.rejects(careless, { code: "NOT_FOUND" });
  assert.equal(await db.events.get("double", "j"), undefined);
});
