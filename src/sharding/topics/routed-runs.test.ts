import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { must } from "../../base/assert.ts";
import { isBacklogKey, lastOutboxKey } from "../../models/events/results/outbox-rows.ts";
import type { SaveRunRequest } from "../../models/events/run-data/run-requests.ts";

const topic = "workflow.parent";
const run = { topic, id: "a" };
const start = { ...run, input: "1" };

async function take(world: TopicShards, from: string) {
  const poll = world.events.takeEncoded({ topic: from, group: "workers", count: 1, waitMs: 5000 });
  return { topic: from, deliveryId: must((await world.done(poll.taken))[0]).deliveryId };
}

async function claim(world: TopicShards, from = topic) {
  const delivery = await take(world, from);
  const claimed = await world.done(world.events.claimRun(delivery));
  assert.ok(claimed.status === "claimed");
  return { ...delivery, revision: claimed.revision };
}

function stepThatStarts(kind: "child" | "job", target: string) {
  return { name: kind, kind, state: "waiting", start: { ...start, topic: target } } as const;
}

test("a run consolidates its topic, and moves with its timer", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide(topic, [1, 2]);
  assert.equal(await world.done(world.events.getRun(run)), undefined);
  assert.deepEqual(world.homesOf(topic), [1, 2]);
  await world.done(world.events.startRun({ ...start, timeoutMs: 3000 }));
  world.all.shards(0).moveTopic({ namespace: "global", topic, shard: 0, partitions: [0] });
  assert.match(must(await world.waitForMove()), /it has workflow runs/);
  await world.move(topic, 2);
  assert.equal((await world.done(world.events.getRun(run)))?.state, "running");
  await world.rest(4000);
  assert.equal((await world.done(world.events.getRun(run)))?.state, "cancelled");
});

test("a reader of a divided topic gets the output that consolidates it", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("jobs", [1, 2]);
  await world.publish("jobs", 1);
  const read = world.events.readOutput({ topic: "jobs", id: "jobs-0" }, { waitMs: Infinity });
  await world.done(world.events.writeOutput({ ...(await take(world, "jobs")), chunks: ["7"] }));
  assert.equal((await world.done(read)).chunks[0]?.chunk, "7");
});

test("steps start a child in a new topic and a job in a divided one", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  await world.create(topic, 1);
  await world.divide("jobs", [2, 0]);
  const command = { operation: "startRun", request: start, expected: true } as const;
  const begin = () => world.done(world.transact((tx) => tx.changeRun(command)));
  await begin();
  await assert.rejects(begin(), { code: "CONFLICT" });
  const steps = [stepThatStarts("child", "workflow.child"), stepThatStarts("job", "jobs")];
  await world.done(events.saveRun({ ...(await claim(world)), steps, waits: [], wait: {} }));
  const child = await claim(world, "workflow.child");
  await world.done(events.saveRun({ ...child, end: { result: "2" } }));
  const job = await take(world, "jobs");
  await world.done(events.settleEncoded(job.deliveryId, { ok: true, result: "3" }));
  await world.rest(200);
  const { ended } = await world.done(events.saveRun({ ...(await claim(world)), waits: [] }));
  assert.deepEqual(
    ended.map(({ result }) => result),
    ["2", "3"],
  );
});

test("a child is cancelled although its parent has moved ahead of the child's start", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  const child = { topic: "workflow.child", id: "a" };
  await world.create(topic, 1);
  await world.done(events.startRun(start));
  const { outbox } = world.model(1).results;
  const deliver = must(outbox.onAdded);
  outbox.onAdded = () => {};
  const steps = [stepThatStarts("child", child.topic)];
  await world.done(events.saveRun({ ...(await claim(world)), steps, wait: {} }));
  await world.move(topic, 2);
  await world.done(events.cancelRun(run));
  await world.rest(200);
  assert.equal(await world.done(events.getRun(child)), undefined);
  deliver();
  await world.rest(500);
  assert.equal((await world.done(events.getRun(child)))?.state, "cancelled");
});

/** Starts a run on shard 1 that waits for a job on shard 2. */
async function startWithJob(t: TestContext, rest: Partial<SaveRunRequest> = { wait: {} }) {
  const world = await TopicShards.start(t);
  await world.create(topic, 1);
  await world.create("jobs", 2);
  await world.done(world.events.startRun(start));
  const steps = [stepThatStarts("job", "jobs")];
  await world.done(world.events.saveRun({ ...(await claim(world)), steps, ...rest }));
  await world.rest(200);
  return world;
}

/** Returns a function that resumes the delivery. */
function holdOutbox(world: TopicShards, shard: number): () => Promise<void> {
  const { outbox } = world.model(shard).results;
  const deliver = must(outbox.onAdded);
  outbox.onAdded = () => {};
  return () => {
    (outbox.onAdded = deliver)();
    return world.rest(500);
  };
}

const failed = { failure: { error: "x" }, end: {} };

async function assertJobIsRepeated(world: TopicShards): Promise<void> {
  const saving = world.events.saveRun({ ...(await claim(world)), waits: [] });
  assert.deepEqual((await world.done(saving)).ended, []);
  assert.equal((await world.done(world.events.listRunSteps(run)))[0]?.state, "running");
}

test("a redrive includes a job whose outcome is still in an outbox", async (t) => {
  const world = await startWithJob(t, failed);
  const deliver = holdOutbox(world, 2);
  await world.done(world.events.cancel({ topic: "jobs", ids: ["a"] }));
  await world.done(world.events.redriveDeadLetters({ topic, group: "workers" }));
  const claimed = await world.done(world.events.claimRun(await take(world, topic)));
  assert.equal(claimed.status, "settled");
  await deliver();
  await assertJobIsRepeated(world);
});

test("a retry includes a job that has moved ahead of its outcome", async (t) => {
  const world = await startWithJob(t, failed);
  const deliver = holdOutbox(world, 2);
  await world.done(world.events.cancel({ topic: "jobs", ids: ["a"] }));
  await world.move("jobs", 0);
  await world.done(world.transact((tx) => tx.changeRun({ operation: "retryRun", request: run })));
  await world.rest(500);
  const outdated = await claim(world);
  await deliver();
  await assert.rejects(world.done(world.events.saveRun({ ...outdated, id: run.id, wait: {} })));
  await assertJobIsRepeated(world);
});

test("a cancellation that the retry of a moved run has overtaken is ignored", async (t) => {
  const world = await startWithJob(t);
  const deliver = holdOutbox(world, 1);
  await world.done(world.events.cancel({ topic, ids: ["a"] }));
  await world.move(topic, 0);
  await world.done(world.events.retryRun(run));
  await world.rest(500);
  await deliver();
  assert.equal(await world.done(world.events.eventState("jobs", "a")), "ready");
  await claim(world);
});

test("a retry includes a job whose topic has just been deleted", async (t) => {
  const world = await startWithJob(t, failed);
  const deliver = holdOutbox(world, 2);
  await world.done(world.events.deleteTopic("jobs"));
  await world.done(world.events.retryRun(run));
  await deliver();
  await assertJobIsRepeated(world);
});

test("a retry follows a paged cancellation into the backlog, and survives a restart", async (t) => {
  const steps = Array.from({ length: 200 }, (_, n) => {
    const job = { topic: "jobs", id: `j${n}`, input: "1" };
    return { name: job.id, kind: "job", state: "waiting", start: job } as const;
  });
  const world = await startWithJob(t, { steps, wait: {} });
  holdOutbox(world, 1);
  await world.done(world.events.cancel({ topic, ids: ["a"] }));
  await world.rest(500);
  assert.ok(isBacklogKey(must(lastOutboxKey(world.all.engine(1).shardParts.shard.tip))));
  await world.done(world.events.retryRun(run));
  await world.all.restart(1);
  await world.rest(2000);
  await assertJobIsRepeated(world);
  const listed = await world.done(world.events.listRunSteps({ ...run, limit: steps.length }));
  assert.equal(listed.filter(({ state }) => state === "running").length, steps.length);
});

for (const [kind, target] of [
  ["child", "workflow.child"],
  ["job", "jobs"],
] as const) {
  test(`a step waits for a ${kind} whose topic moves, and fails if that is deleted`, async (t) => {
    const world = await TopicShards.start(t);
    const { events } = world;
    await world.create(target, 1);
    await world.done(events.startRun(start));
    const steps = [stepThatStarts(kind, target)];
    await world.done(events.saveRun({ ...(await claim(world)), steps, waits: [], wait: {} }));
    const stateAfter = async (change: Promise<unknown>) => {
      await change;
      await world.rest(500);
      return (await world.done(events.getRun(run)))?.state;
    };
    await world.rest(200);
    assert.equal(await stateAfter(world.move(target, 2)), "waiting");
    assert.equal(await stateAfter(world.done(events.deleteTopic(target))), "running");
  });
}

for (const [parentShard, childShard] of [
  [0, 0],
  [0, 1],
  [1, 0],
] as const) {
  test(`a drafted save on shard ${parentShard} starts children on shard ${childShard}`, async (t) => {
    const world = await TopicShards.start(t, { count: 2 });
    const target = "workflow.child";
    await world.create(topic, parentShard);
    await world.create(target, childShard);
    await world.done(world.events.startRun(start));
    const steps = Array.from({ length: 300 }, (_, n) => {
      const child = { topic: target, id: `c${n}`, input: "1", timeoutMs: 3000 };
      return { name: child.id, kind: "child", state: "waiting", start: child } as const;
    });
    const build = t.mock.method(world.all.engine(parentShard).shardParts.shard.drafts, "build");
    await world.done(world.events.saveRun({ ...(await claim(world)), steps, waits: [], wait: {} }));
    assert.equal(build.mock.callCount(), 1);
    if (parentShard === 1) await world.all.restart(1);
    await world.rest(5000);
    const counts = await world.done(world.events.countRuns({ topic: target }));
    assert.deepEqual([counts.running, counts.cancelled], [0, steps.length]);
    assert.equal((await world.done(world.events.getRun(run)))?.state, "running");
  });
}
