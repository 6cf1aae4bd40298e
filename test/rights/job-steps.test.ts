/** A step reaches the jobs and runs of other users only with the permissions to read and cancel them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { defineJob, defineWorkflow } from "../../src/index.ts";
import type { StepChange } from "../../src/models/events/run-data/run-requests.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { until } from "../support/until.ts";

const names = { isCommand: () => true, isCategory: () => true };
const pay = defineJob<string, string>("pay");
const hr = defineWorkflow("hr", async () => "secret");
const mine = defineWorkflow("mine", async (flow, [topic, id]: [string, string]) => {
  return flow.job("j", defineJob<string, string>(topic), "own", { id });
});
const writeOnly = "+@read +@write %W~pay %W~workflow.hr";

async function setUp(t: TestContext, rules: string) {
  const { database, remote, connectAs, clock } = await serveDatabase(t);
  await database.users.change("ann", `on >p ~workflow.mine ${rules}`.split(" "), names);
  remote.jobs.work(pay, {}, (data) => data);
  remote.workflows.work(hr);
  const now = { at: clock.now() };
  await (await remote.jobs.add(pay, "secret", { id: "old", ...now })).result();
  await remote.jobs.add(pay, "secret", { id: "pending", at: clock.now() + 1e9 });
  const { workflows, events } = await connectAs("ann", "p");
  const start = (topic: string, id: string) => workflows.start(mine, `${topic} ${id}`, [topic, id]);
  const work = () => workflows.work(mine, { onFailure() {} });
  return { remote, workflows, events, start, work };
}

for (const rules of [
  writeOnly,
  "+@read +@write -event.cancel +workflow.cancel ~pay ~workflow.hr",
  "+@read +@write -@payloads ~pay ~workflow.hr +workflow.get",
]) {
  test(`with ${rules}, a step's own id must be new`, async (t) => {
    const { remote, workflows, start, work } = await setUp(t, rules);
    await (await remote.workflows.start(hr, "old", undefined)).result();
    work();
    const resultOf = (id: string) => remote.workflows.handle(mine, id).result();
    for (const run of ["pay old", "pay pending", "workflow.hr old"]) {
      const [topic = "", id = ""] = run.split(" ");
      await start(topic, id);
      await assert.rejects(resultOf(run), /already in use/);
      await workflows.retry(mine, run);
      await assert.rejects(resultOf(run), /already in use/);
      await workflows.cancel(mine, run);
    }
    assert.equal(await remote.events.eventState("pay", "pending"), "pending");
    await start("pay", "new");
    assert.equal(await resultOf("pay new"), "own");
  });
}

test("a user who may read and cancel a job can wait for it in a step", async (t) => {
  const { start, work } = await setUp(t, "+@read +@write ~pay");
  work();
  assert.equal(await (await start("pay", "old")).result(), "secret");
});

test("a worker's own requests cannot replace a job or retry another run's child", async (t) => {
  const { remote, events, start } = await setUp(t, writeOnly);
  const parent = defineWorkflow("parent", (flow) => flow.child("c", hr, undefined));
  remote.workflows.work(parent);
  await (await remote.workflows.start(parent, "p", undefined)).result();
  const { id } = await start("unused", "unused");
  const topic = "workflow.mine";
  let deliveryId = "";
  const worker = events.work({ topic, group: "workers", from: "earliest" }, (event) => {
    ({ deliveryId } = event);
    return until(() => deliveryId === "done");
  });
  await until(() => deliveryId);
  const claimed = await events.claimRun({ topic, id, deliveryId });
  let { revision } = claimed.status === "claimed" ? claimed : assert.fail();
  const save = async (...steps: StepChange[]) => {
    const reply = await events.saveRun({ topic, id, deliveryId, revision, steps, waits: [] });
    ({ revision } = reply);
    return reply.ended;
  };
  const job = { topic: "pay", id: "pending", input: "1" };
  await assert.rejects(save({ name: "j", kind: "job", state: "waiting", start: job }), {
    code: "PERMISSION_DENIED",
  });
  const step = { name: "c", kind: "child", state: "waiting" } as const;
  const child = { topic: "workflow.hr", id: "parent/p/c", input: "1" };
  await save({ ...step, start: child }, { ...step, state: "running" }, { ...step, start: child });
  const [ended] = await save();
  assert.deepEqual([ended?.state, ended?.result], ["failed", undefined]);
  deliveryId = "done";
  await worker.close();
});
