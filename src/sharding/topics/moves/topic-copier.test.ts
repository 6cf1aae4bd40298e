import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";

test("groups that are made on different shards have different ids", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 0);
  for (const [at, shard] of [1, 2, 1, 0].entries()) {
    await world.done(world.events.createGroup(`g${at}`, "t"));
    await world.move("t", shard);
  }
  const { catalog, groups } = world.model(0);
  assert.equal(new Set(Array.from(groups.of(catalog.get("t")).values(), ({ id }) => id)).size, 4);
});

test("a move to a full disk fails, and the topic keeps working on its source", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  const { inbox } = await world.subscribe({ topic: "t", group: "g" });
  world.all.storages[2]?.disk.failNext("write", "ENOSPC");
  world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 2 });
  assert.match((await world.waitForMove()) ?? "", /^Topic t was not moved: /);
  await world.publish("t", 1);
  await world.pass(20);
  assert.deepEqual([world.shardOf("t"), inbox.ids], [1, ["t-0"]]);
});

test("only the meta shard creates topics", async (t) => {
  const world = await TopicShards.start(t);
  const published = world.all
    .engine(1)
    .shardParts.topics.events.publish({ topic: "t", id: "1", payload: "x" });
  await assert.rejects(world.done(published), /Topic t is moving between shards/);
});

test("a shard in the wrong directory is refused with its topics untouched", async (t) => {
  const world = await TopicShards.start(t);
  const other = await TopicShards.start(t, { seed: 2 });
  await world.create("t", 1);
  await world.publish("t", 1);
  for (const { all } of [world, other]) all.kill(1);
  other.all.storages[1] = must(world.all.storages[1]);
  await assert.rejects(other.done(other.all.open(1)));
  await other.pass(500);
  other.all.kill(1);
  await world.all.restart(1);
  assert.equal((await world.publish("t", 1)).duplicates, 1);
});
