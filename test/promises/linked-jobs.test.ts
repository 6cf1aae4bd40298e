/** Runs whose jobs and batches are on other shards. */
// oxlint-disable unicorn/no-thenable -- `then` is an option of jobs.batch()
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../support/sharded-topics.ts";
import { defineJob } from "../../src/jobs/define-job.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { defineWorkflow } from "../../src/jobs/workflows/define-workflow.ts";

const ship = defineJob<string, string>("ship");
const order = defineWorkflow("order", (flow, text: string) =>
  flow.job("ship", ship, text, { id: "s", in: 1000 }),
);

async function startApart(t: TestContext) {
  const world = await TopicShards.start(t, { delayMsMax: 0 });
  await world.create("workflow.order", 1);
  await world.create("ship", 2);
  const db = createLibraryDatabase(world.all.engine(0));
  const workers = [db.workflows.work(order), db.jobs.work(ship, {}, (text) => text)];
  const settled = async (change: Promise<unknown>) => {
    await world.done(change);
    await world.rest(100);
  };
  const resultOf = async (id: string) => {
    await world.pass(3000);
    const run = await world.done(db.workflows.get(order, id));
    await world.done(Promise.all(workers.map((worker) => worker.close())));
    return run?.result;
  };
  return { db, settled, resultOf };
}

test("a step follows the replacement of its job on another shard", async (t) => {
  const { db, settled, resultOf } = await startApart(t);
  await settled(db.workflows.start(order, "1", "old"));
  await settled(db.jobs.add(ship, "new", { id: "s", in: 1000, replace: true }));
  assert.equal(await resultOf("1"), "new");
});

test("one transaction can cancel a workflow join and start its batch again", async (t) => {
  const { db, settled, resultOf } = await startApart(t);
  const children = [ship.call("child", { in: 1000 })];
  await settled(db.jobs.batch("b", children, { then: order.call("old") }));
  const restart = db.transact(async (tx) => {
    await tx.workflows.cancel(order, "b");
    await tx.jobs.batch("b", children, { then: order.call("new") });
  });
  await settled(restart);
  assert.equal(await resultOf("b"), "new");
});

test("a batch's id is free once the cancel of its workflow join is committed", async (t) => {
  const { db, settled, resultOf } = await startApart(t);
  const children = [ship.call("child", { in: 1000 })];
  await settled(db.jobs.batch("b", children, { then: order.call("old") }));
  await settled(db.workflows.cancel(order, "b"));
  await settled(db.jobs.batch("b", children, { then: order.call("new") }));
  assert.equal(await resultOf("b"), "new");
});
