/** A workflow's job can run behind a webhook. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineJob } from "../../src/jobs/define-job.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { defineWorkflow } from "../../src/jobs/workflows/define-workflow.ts";
import { startWebhookFixture, unrestrictedCaller, url } from "../support/webhook-fixture.ts";

test("with storeResult, the response is the result of flow.job()", async (t) => {
  const { db, receiver } = await startWebhookFixture(t);
  const { workflows } = createLibraryDatabase(db.engine);
  await db.engine.webhooks.put(
    unrestrictedCaller,
    { topic: "t", group: "g" },
    { url, storeResult: true },
  );
  const workflow = defineWorkflow("w", (flow) => flow.job("post", defineJob("t"), 1));
  workflows.work(workflow);
  const resultOf = async (id: string, body: Buffer) => {
    receiver.answers.push({ status: 200, body });
    const handle = await workflows.start(workflow, id, undefined);
    for (let count = 0; count < 5; count++) await db.advance(100);
    return handle.result();
  };
  assert.deepEqual(await resultOf("a", Buffer.from('{"n":1}')), { n: 1 });
  await assert.rejects(resultOf("b", Buffer.alloc(2 ** 20 + 1)), /at most 1048576 bytes/);
  await assert.rejects(resultOf("c", Buffer.of(255)), /UTF-8/);
  assert.equal(receiver.posts.length, 3);
});
