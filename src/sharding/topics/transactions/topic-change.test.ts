import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("a divided topic stays divided in a transaction, unless an event has a key", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1, 2]);
  await world.publish("t", 9);
  const { inbox } = await world.subscribe({ topic: "t", group: "g", credits: 9 });
  const event = { topic: "t", id: "next", payload: "x", in: 1e6 };
  const acknowledged = world.transact(async (events) => {
    for (const { deliveryId } of inbox.deliveries) await events.ack(deliveryId);
    await events.publish(event);
  });
  await world.done(acknowledged);
  const { eventsPending, eventsInFlight } = await world.done(world.all.engine(0).stats());
  assert.deepEqual([eventsPending, eventsInFlight, world.homesOf("t")], [1, 0, [0, 1, 2]]);
  const keyed = { ...event, id: "keyed", meta: { partition_key: "k" } };
  await world.done(world.transact((events) => events.publish(keyed)));
  assert.deepEqual(world.homesOf("t"), [1, 1, 1]);
});
