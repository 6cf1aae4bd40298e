import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("a blocked subscriber is sent one megabyte ahead, and the rest later", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  const { inbox, subscription } = await world.subscribe({
    topic: "t",
    group: "g",
    credits: 100,
    batchSize: 1,
  });
  inbox.hasCapacity = false;
  await world.publish("t", 50, { bytes: 100_000 });
  await world.pass(50);
  assert.deepEqual([inbox.ids.length, world.model(1).dispatcher.inFlightEvents], [1, 11]);
  assert.equal(await world.done(world.events.cancel({ topic: "t", ids: ["t-5"] })), 1);
  inbox.hasCapacity = true;
  subscription.resume();
  await world.all.settle();
  assert.deepEqual(
    [inbox.ids.length, inbox.ids.includes("t-5"), inbox.notifications],
    [49, false, []],
  );
});

test("subscriptions end without a consumer failure when the meta shard goes down", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 1);
  const { inbox } = await world.subscribe({ topic: "t", group: "g" });
  await world.all.restart(0);
  const { subscriptions, eventsInFlight } = await world.done(world.all.engine(0).stats());
  assert.deepEqual({ subscriptions, eventsInFlight }, { subscriptions: 0, eventsInFlight: 1 });
  const acked = world.events.settleEncoded(inbox.deliveries[0]?.deliveryId ?? "", { ok: true });
  assert.equal(await world.done(acked), 1);
});
