import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

const ok = { ok: true } as const;

test("a slow consumer of a divided topic gets the full ack timeout for each event", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 2 });
  await world.divide("t", [0, 1, 2]);
  await world.done(world.events.configureTopic("t", { ackTimeoutMs: 1_000 }));
  await world.publish("t", 12);
  const { inbox } = await world.subscribe({ topic: "t", group: "g", credits: 12, batchSize: 1 });
  for (const [at, { deliveryId }] of inbox.deliveries.entries()) {
    await world.pass(700);
    if (at === 4) await world.divide("t", [1, 1, 0]);
    if (at === 8) await world.move("t", 2);
    await world.done(world.events.settleEncoded(deliveryId, ok));
  }
  assert.deepEqual([inbox.ids.length, inbox.notifications], [12, []]);
});

test("an event that is not acknowledged is still redelivered", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1, 2]);
  await world.done(world.events.configureTopic("t", { ackTimeoutMs: 1_000, retryBackoffMs: 0 }));
  await world.publish("t", 6);
  const { inbox } = await world.subscribe({ topic: "t", group: "g", credits: 12, batchSize: 1 });
  await world.pass(1_500);
  assert.deepEqual(inbox.notifications, ["revoked: It was not acknowledged in time"]);
  assert.deepEqual(inbox.ids.slice(6), inbox.ids.slice(0, 1));
});

test("a consumer never exceeds its credits, and excess deliveries go to other consumers", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1, 2]);
  await world.publish("t", 9);
  const options = { topic: "t", group: "g", credits: 1 };
  const busy = await world.subscribe(options);
  const { inbox } = await world.subscribe(options, 1);
  for (let done = 0; done < 8; done++) {
    await world.pass(600);
    assert.deepEqual([busy.inbox.ids.length, inbox.ids.length], [1, done + 1]);
    await world.done(world.events.settleEncoded(inbox.deliveries[done]?.deliveryId ?? "", ok));
  }
  assert.equal(new Set([...busy.inbox.ids, ...inbox.ids]).size, 9);
  assert.ok(inbox.deliveries.every(({ attempt }) => attempt === 1));
  assert.deepEqual([...busy.inbox.notifications, ...inbox.notifications], []);
  await world.done(busy.subscription.ack(busy.inbox.deliveries[0]?.deliveryId ?? ""));
  await world.publish("t", 9, { from: 9 });
  await world.pass(600);
  assert.equal(busy.inbox.ids.length, 2);
});

test("a private subscription survives moves, and a new one resumes where it ended", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 2 });
  await world.divide("t", [1, 1, 1]);
  await world.publish("t", 5);
  const options = { topic: "t", from: "latest", batchSize: 1 } as const;
  const first = await world.subscribe(options, 2);
  let from = 5;
  for (const homes of [
    [0, 1, 2],
    [2, 2, 0],
    [0, 0, 0],
    [1, 0, 2],
  ]) {
    await world.publish("t", 5, { from: (from += 5) });
    await world.divide("t", homes);
  }
  const late = await world.subscribe(options);
  const resumeIds = [first, late].map(({ subscription }) => subscription.resumeId() ?? "");
  await world.done(Promise.all([first.subscription.close(), late.subscription.close()]));
  assert.deepEqual([first.inbox.ids.length, new Set(first.inbox.ids).size], [20, 20]);
  await world.publish("t", 6, { from: 100 });
  for (const resumeId of resumeIds) {
    const { inbox } = await world.subscribe({ topic: "t", resumeId });
    assert.equal(inbox.ids.toSorted().join(), "t-100,t-101,t-102,t-103,t-104,t-105");
    await world.move("t", 1);
  }
});

test("a restart fails no event that only waited for the consumer's handler", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 2 });
  await world.done(world.events.configureTopic("t", { partitions: 3, maxAttempts: 1 }));
  await world.publish("t", 12);
  const options = { topic: "t", group: "g", credits: 12, batchSize: 1, subscriptionId: "me" };
  await world.divide("t", [0, 1, 1]);
  const { inbox, subscription } = await world.subscribe({ ...options, heldIds: [] });
  const [first = "", second = ""] = inbox.deliveries.map(({ deliveryId }) => deliveryId);
  await world.divide("t", [0, 1, 2]);
  await world.pass(300);
  await world.done(subscription.ack(first));
  await world.pass(300);
  await world.done(subscription.release());
  for (const shard of [0, 1, 2]) await world.all.restart(shard);
  const again = await world.subscribe({ ...options, heldIds: [second] });
  await world.pass(15_000);
  assert.deepEqual((await world.done(world.events.listDeadLetters({ topic: "t" }))).items, []);
  assert.equal(again.inbox.ids.length, 10);
});
