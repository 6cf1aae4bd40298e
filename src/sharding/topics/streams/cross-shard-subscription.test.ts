import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

const idsOf = (count: number, from = 0) => Array.from({ length: count }, (_, n) => `t-${from + n}`);

test("a consumer keeps its deliveries and its credits across a move", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 0);
  await world.publish("t", 12);
  const { inbox, subscription } = await world.subscribe({
    topic: "t",
    group: "g",
    credits: 3,
    batchSize: 1,
  });
  const other = await world.subscribe({ topic: "t", group: "g", credits: 1, batchSize: 1 });
  for (const [round, shard] of [1, 2, 0].entries()) {
    await world.move("t", shard);
    await world.pass(20);
    assert.equal(inbox.ids.length, 3 + round);
    await world.done(subscription.ack(inbox.deliveries[round]?.deliveryId ?? ""));
  }
  await world.pass(20);
  assert.deepEqual([inbox.ids, other.inbox.ids], [[...idsOf(3), ...idsOf(3, 4)], ["t-3"]]);
  assert.deepEqual([...inbox.notifications, ...other.inbox.notifications], []);
  // Only a delivery that a handler is processing can time out.
  await world.pass(31_000);
  assert.equal(
    inbox.notifications.filter((each) => each.endsWith("acknowledged in time")).length,
    1,
  );
});

test("an unsettled delivery of several events is revoked and redelivered", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 4);
  const { inbox, subscription } = await world.subscribe({
    topic: "t",
    group: "g",
    credits: 4,
    batchSize: 4,
  });
  await world.move("t", 2);
  await world.pass(20);
  assert.deepEqual(inbox.notifications, ["revoked: Its topic has moved to another shard"]);
  assert.deepEqual(inbox.ids, [...idsOf(4), ...idsOf(4)]);
  assert.equal(await world.done(subscription.ack(inbox.deliveries[1]?.deliveryId ?? "")), 4);
});

test("a private subscription resumes after its last event, after a move or a kill", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 0);
  await world.publish("t", 1);
  const { inbox, subscription } = await world.subscribe({ topic: "t", from: "latest" });
  await world.publish("t", 2, { from: 1 });
  await world.move("t", 1);
  await world.publish("t", 2, { from: 3 });
  await world.pass(20);
  await world.all.restart(1);
  await world.publish("t", 2, { from: 5 });
  await world.pass(20);
  assert.deepEqual([inbox.ids, inbox.notifications], [idsOf(6, 1), []]);
  const resumeId = subscription.resumeId() ?? "";
  await world.done(subscription.close());
  await world.publish("t", 1, { from: 7 });
  assert.deepEqual((await world.subscribe({ topic: "t", resumeId })).inbox.ids, ["t-7"]);
});

test("a consumer that can reconnect is asked to; others end only if the shard stays down", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  const returning = await world.subscribe({
    topic: "t",
    group: "g",
    subscriptionId: "r",
    heldIds: [],
  });
  const plain = await world.subscribe({ topic: "t", group: "g" });
  world.all.kill(1);
  await world.pass(5_000);
  assert.deepEqual(
    [returning.inbox.notifications, plain.inbox.notifications],
    [["paused: The process of shard 1 has ended"], []],
  );
  await world.pass(6_000);
  assert.match(plain.inbox.notifications.join(), /^paused: Shard 1 is not running/);
});

test("a subscription that is closed during a move is not a member afterwards", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 2 });
  await world.create("t", 1);
  for (let ms = 0; ms < 30; ms++) {
    const { subscription } = await world.subscribe({ topic: "t", group: "g" });
    world.all
      .shards(0)
      .moveTopic({ namespace: "global", topic: "t", shard: (world.shardOf("t") + 1) % 3 });
    await world.pass(ms);
    await world.done(subscription.close());
    await world.waitForMove();
    await world.pass(20);
    assert.equal((await world.done(world.all.engine(0).stats())).subscriptions, 0, `${ms} ms`);
  }
});

test("calls on deliveries during a move still find the deliveries", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 2 });
  const { events } = world;
  await world.done(events.configureTopic("t", { partitions: 1, retryBackoffMs: 0 }));
  const options = { topic: "t", group: "g", credits: 3, handlers: 3, batchSize: 1 };
  const { inbox, subscription } = await world.subscribe(options);
  for (let ms = 0; ms < 20; ms++) {
    inbox.deliveries.length = inbox.notifications.length = 0;
    await world.publish("t", 3, { from: 3 * ms });
    await world.pass(20);
    const [first = "", second = ""] = inbox.deliveries.map(({ deliveryId }) => deliveryId);
    const shard = (world.shardOf("t") + 1) % 3;
    world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard });
    await world.pass(ms);
    const cancelled = events.cancel({ topic: "t", ids: [`t-${3 * ms + 2}`] });
    await world.done(
      Promise.all([subscription.ack(first), subscription.nack(second, "no"), cancelled]),
    );
    await world.waitForMove();
    await world.pass(50);
    assert.deepEqual(inbox.notifications, ["revoked: Event was cancelled or moved"], `${ms} ms`);
    assert.deepEqual(
      inbox.deliveries.map(({ attempt }) => attempt),
      [1, 1, 1, 2],
      `${ms} ms`,
    );
    await world.done(subscription.ack(inbox.deliveries[3]?.deliveryId ?? ""));
  }
});

test("a private subscriber keeps its deliveries and their deadlines", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 0);
  await world.publish("t", 3);
  const { inbox, subscription } = await world.subscribe({ topic: "t", handlers: 3, batchSize: 1 });
  const [first = "", second = "", third = ""] = inbox.deliveries.map(
    ({ deliveryId }) => deliveryId,
  );
  await world.done(subscription.ack(first));
  await world.done(world.events.extendEncoded(third, 100_000));
  await world.pass(25_000);
  await world.move("t", 1);
  await world.pass(4_000);
  assert.equal(inbox.notifications.length, 0);
  await world.pass(2_000);
  assert.deepEqual(inbox.notifications, ["revoked: It was not acknowledged in time"]);
  await world.done(subscription.ack(second));
  await world.pass(60_000);
  await world.done(subscription.ack(third));
  assert.deepEqual(
    inbox.ids.filter((id) => id !== "t-1"),
    ["t-0", "t-2"],
  );
});

test("an urgent event is sent beyond the window from whichever shard has the topic", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 12);
  const { inbox, subscription } = await world.subscribe({
    topic: "t",
    group: "g",
    batchSize: 1,
    heldIds: [],
    takesByPriority: true,
  });
  subscription.allow(4);
  await world.pass(20);
  for (const [round, shard] of [1, 2].entries()) {
    if (round > 0) await world.move("t", shard);
    const urgent = { topic: "t", id: `urgent-${round}`, payload: "p", priority: 8 + round };
    await world.done(world.events.publish(urgent));
    await world.pass(20);
    assert.deepEqual(inbox.ids.slice(4 + round), [urgent.id]);
  }
  assert.deepEqual(inbox.notifications, []);
});

test("a move does not requeue what a handler has kept from an earlier subscription with the same id", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 0);
  const options = { topic: "t", group: "g", subscriptionId: "me", batchSize: 1 };
  const first = await world.subscribe(options);
  await world.publish("t", 1);
  await world.pass(20);
  await world.done(first.subscription.release());
  const second = await world.subscribe(options);
  await world.move("t", 1);
  await world.pass(100);
  assert.deepEqual([first.inbox.ids, second.inbox.ids], [["t-0"], []]);
  await world.done(second.subscription.ack(first.inbox.deliveries[0]?.deliveryId ?? ""));
});
