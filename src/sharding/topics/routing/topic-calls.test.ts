import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("a process that lacks a topic changes its events through the meta shard", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1]);
  await world.publish("t", 6);
  assert.equal(await world.done(world.eventsAt(2).cancel({ topic: "t", prefix: "t" })), 6);
});

test("a shard refuses calls on a topic that it has closed for a move", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [1]);
  await world.done(world.events.publish({ topic: "t", id: "a", payload: "x" }));
  const { catalog, lifecycle } = world.model(1);
  lifecycle.closeTopic(catalog.get("t"), 1);
  for (const events of [world.eventsAt(0), world.eventsAt(1), world.eventsAt(2)]) {
    const calls = [
      () => events.cancel({ topic: "t", ids: ["a"] }),
      () => events.reschedule({ topic: "t", prefix: "a" }, world.all.time.now() + 1_000),
      () => events.get("t", "a"),
      () => events.eventState("t", "a"),
      () => events.listPending({ topic: "t" }),
      () => events.listDeadLetters({ topic: "t" }),
    ];
    for (const call of calls)
      await assert.rejects(world.done<unknown>(call()), /Topic t is moving between shards/);
  }
});
