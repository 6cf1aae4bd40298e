import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import { sleep } from "../../../ports/sleep.ts";

const CHILDREN = 30;
const topics = ["a", "b", "join", "dead"];

/** Children alternate between the topics a and b. */
async function started(world: TopicShards, onFailure: "continue" | "cancel-rest" = "continue") {
  for (const [at, topic] of topics.entries()) await world.create(topic, 1 + (at % 2));
  await world.done(world.events.setFailurePolicy("a", { deadLetterTopic: "dead" }));
  const children = Array.from({ length: CHILDREN }, (_, n) => {
    return { topic: n % 2 === 0 ? "a" : "b", id: `${n}`, payload: "x" };
  });
  const batch = { id: "b", children, join: { topic: "join", id: "j", payload: "x" }, onFailure };
  const start = () => world.transact((events) => events.startBatch(batch));
  const again = (error: unknown) => {
    return isCronosError(error, "CONFLICT") ? start() : Promise.reject(error);
  };
  await world.done(Promise.all([start().catch(again), start().catch(again)]));
  assert.deepEqual(
    topics.map((topic) => world.shardOf(topic)),
    [1, 2, 1, 2],
  );
}

/** Children in topic a become dead letters, and children in topic b succeed. */
async function endOne({ events }: TopicShards, topic: string): Promise<void> {
  // Deliveries pause during a move.
  const options = { topic, group: "workers", count: 1, waitMs: 1_000 };
  const [taken] = await events.takeEncoded(options).taken;
  const outcome = topic === "a" ? { ok: false, error: "no", isFinal: true } : { ok: true as const };
  await events.settleEncoded(must(taken).deliveryId, outcome);
}

async function figures(world: TopicShards) {
  const { done, dead, cancelled } = must(await world.done(world.events.getBatch("b")));
  const [partition] = await world.done(world.events.listPartitions("dead"));
  const join = await world.done(world.events.eventState("join", "j"));
  return [done, dead, cancelled, partition?.highWatermark, join];
}

for (const seed of seeds(1, 30)) {
  test(`children and dead letters count once, despite moves and kills, seed ${seed}`, async (t) => {
    const world = await TopicShards.start(t, { seed, delayMsMax: 3 });
    const {
      all,
      all: { random },
    } = world;
    await started(world);
    for (let n = 0; n < CHILDREN; n++) {
      await world.done(endOne(world, n % 2 === 0 ? "a" : "b"));
      const topic = must(topics[random.below(4)]);
      const shard = random.below(3);
      if (n % 3 === 0) all.shards(0).moveTopic({ namespace: "global", topic, shard });
      await world.done(sleep(all.time, random.below(15)));
      if (random.below(2) === 0) continue;
      await all.restart(random.below(3), random.below(2) === 0 ? "kill" : "power loss");
      await world.rest(100);
    }
    await world.rest(1_000);
    assert.deepEqual(await figures(world), [15, 15, 0, 15, "ready"]);
  });
}

test("a failure cancels the children on all shards, and the batch expires", async (t) => {
  const world = await TopicShards.start(t);
  await world.done(world.events.configureTopic("join", { partitions: 1, retentionMs: 60_000 }));
  await started(world, "cancel-rest");
  await world.done(endOne(world, "b"));
  assert.deepEqual(await figures(world), [1, 0, 0, 0, "pending"]);
  await world.done(endOne(world, "a"));
  await world.rest(500);
  await world.pass(70_000);
  assert.deepEqual(await figures(world), [1, 1, 28, 1, "ready"]);
  await world.done(world.events.cancel({ topic: "join", ids: ["j"] }));
  await world.pass(70_000);
  assert.equal(await world.done(world.events.getBatch("b")), undefined);
});

test("children of a deleted topic count as cancelled, and a merge empties outboxes", async (t) => {
  const world = await TopicShards.start(t);
  await started(world);
  await world.done(endOne(world, "b"));
  await world.done(world.events.deleteTopic("b"));
  await world.create("b", 1);
  for (let n = 0; n < 15; n++) await world.done(endOne(world, "a"));
  await world.all.spreadOver(1);
  for (const shard of [1, 2]) world.all.kill(shard);
  assert.deepEqual(await figures(world), [1, 15, 14, 15, "ready"]);
});
