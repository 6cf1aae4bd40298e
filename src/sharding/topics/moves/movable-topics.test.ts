import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { sleep } from "../../../ports/sleep.ts";
import { BALANCER_ROUND_MS } from "../../placement/load-balancer.ts";

async function keepBusy(world: TopicShards, topics: readonly string[]): Promise<void> {
  world.all.shards(0).loadBalancer.mode = () => "on";
  for (let round = 0; round < 2; round++) {
    for (const topic of topics) await world.publish(topic, 5_000, { from: round * 5_000, in: 1e7 });
    await world.all.until(sleep(world.all.time, BALANCER_ROUND_MS + 1_000), 20);
  }
}

test("busy topics go to the other shards, but not those that must stay", async (t) => {
  const world = await TopicShards.start(t);
  const series = world.all.engine(0).series("db");
  await world.done(series.query("CREATE DATABASE db"));
  for (const topic of ["x", "y"]) {
    await world.publish(topic, 1, { from: -1, in: 1e7 });
    await world.done(series.query(`CREATE BINDING ${topic} ON db FROM TOPIC ${topic} INTO m`));
  }
  await world.done(world.events.setFailurePolicy("a", { deadLetterTopic: "b" }));
  await world.publish("quiet", 1);
  await keepBusy(world, ["x", "y", "a", "b"]);
  const shards = ["a", "b", "x", "y", "quiet"].map((topic) => world.shardOf(topic));
  assert.deepEqual(shards, [1, 2, 0, 0, 0]);
  await assert.rejects(world.move("x", 1), /must stay on shard 0: it has a binding/);
  await assert.rejects(world.move("quiet", 5), /one of 0, 1, 2, got 5/);
});

test("a binding moves a topic back to shard 0, but a schedule, a quota or RESP does not", async (t) => {
  const world = await TopicShards.start(t);
  const engine = world.all.engine(0);
  const client = world.all.connect(2);
  const topics = ["runs", "bound", "resp", "counted"];
  for (const topic of topics) await world.create(topic, 1);
  await world.done(
    world.events.schedule({ topic: "runs", name: "s", cron: "* * * * *", payload: "x" }),
  );
  await world.done(world.events.publish({ topic: "bound", id: "1", payload: '{"v":7}' }));
  const series = engine.series("db");
  await world.done(series.query("CREATE DATABASE db"));
  await world.done(series.query("CREATE BINDING b ON db FROM TOPIC bound INTO m"));
  for (let n = 0; n < 60; n++) {
    await world.done(client.call(["EVENT.PUBLISH", "resp", `${n}`, "IN", "0", "x"]));
  }
  await world.pass(1_500);
  assert.deepEqual(
    topics.map((topic) => world.shardOf(topic)),
    [1, 0, 1, 1],
  );
  assert.match(JSON.stringify(await world.done(series.query("SELECT v FROM m"))), /7/);
  await world.done(engine.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents: 1 }));
  await world.pass(1_500);
  assert.equal(world.shardOf("counted"), 1);
  await assert.rejects(world.publish("counted", 2, { in: 1_000 }), { code: "LIMIT_EXCEEDED" });
  await world.publish("counted", 1, { in: 1e6 });
  await world.rest(200);
  await assert.rejects(world.publish("bound", 1, { in: 1e6 }), { code: "LIMIT_EXCEEDED" });
});

test("topics leave a drained shard for their home, and finally end up on shard 0", async (t) => {
  const world = await TopicShards.start(t);
  await world.done(world.all.shards(0).balancer.moveNamespace("global", 1));
  await world.create("t", 2);
  await world.publish("t", 3);
  await world.all.spreadOver(2);
  assert.deepEqual(world.blockCounts(), [0, 1, 0]);
  await world.all.spreadOver(1);
  assert.deepEqual(world.blockCounts(), [1, 0, 0]);
});

test("a topic too busy for one shard is divided, unless it has partition keys", async (t) => {
  const world = await TopicShards.start(t, { count: 2 });
  for (const topic of ["keyed", "plain"]) await world.divide(topic, [0, 0, 0, 0]);
  world.all.shards(0).loadBalancer.mode = () => "on";
  for (const [topic, meta] of [
    ["keyed", { partition_key: "k" }],
    ["plain", {}],
  ] as const) {
    for (const from of [0, 6_000]) await world.publish(topic, 6_000, { from, meta });
    await world.all.until(sleep(world.all.time, BALANCER_ROUND_MS + 1_000), 20);
  }
  assert.deepEqual(
    [world.homesOf("keyed"), world.homesOf("plain")],
    [
      [0, 0, 0, 0],
      [0, 0, 1, 1],
    ],
  );
});
