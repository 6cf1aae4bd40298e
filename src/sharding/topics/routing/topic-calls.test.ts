import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("a process that lacks a topic changes its events through the meta shard", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1]);
  await world.publish("t", 6);
  assert.equal(await world.done(world.eventsAt(2).cancel({ topic: "t", prefix: "t" })), 6);
});
