import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("a topic moves with its events, ids and groups, and leaves nothing behind", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  await world.done(events.configureTopic("t", { maxAttempts: 1 }));
  await world.publish("t", 300, { bytes: 10_000 });
  await world.publish("t", 5, { from: 300, in: 60_000 });
  const [taken] = await world.done(
    events.takeEncoded({ topic: "t", group: "g", count: 1, waitMs: 0 }).taken,
  );
  await world.done(events.settleEncoded(taken?.deliveryId ?? "", { ok: false, error: "no" }));
  const state = () => {
    const lists = [events.listTopics(), events.listGroups(), events.listPartitions()];
    return world.done(Promise.all([...lists, events.listDeadLetters({ topic: "t" })]));
  };
  const text = async () => {
    return JSON.stringify(await state(), (name, value: unknown) => {
      return name === "lastRebalanceAt" ? 0 : value instanceof Map ? [...value] : value;
    });
  };
  const before = await text();
  const [blocks] = world.blockCounts();
  for (const shard of [1, 2, 0, 2]) {
    await world.move("t", shard);
    assert.equal(await text(), before);
    assert.deepEqual(
      world.blockCounts(),
      [0, 1, 2].map((each) => (each === shard ? blocks : 0)),
    );
    assert.equal((await world.publish("t", 305)).duplicates, 305);
  }
  await world.all.restart(2);
  assert.equal((await world.publish("t", 305)).duplicates, 305);
  await world.pass(60_000);
  assert.equal(await world.done(events.eventState("t", "t-304")), "ready");
});

test("publishes wait for a copy that falls behind, and none is lost", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 2 });
  await world.publish("t", 40, { bytes: 100_000 });
  world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 1 });
  let count = 40;
  for (; world.shardOf("t") === 0; count += 20) {
    assert.ok(count < 2_000, "The copy never catches up");
    await world.publish("t", 20, { from: count, bytes: 100_000 });
  }
  assert.equal(await world.waitForMove(), undefined);
  assert.equal((await world.publish("t", count)).duplicates, count);
});

test("exactly one shard has the topic after any process is killed at any step of a move", async (t) => {
  for (const [from, to] of [
    [0, 1],
    [1, 2],
    [2, 0],
  ] as const) {
    const world = await TopicShards.start(t, { delayMsMax: 2 });
    await world.create("t", from);
    await world.publish("t", 10);
    for (let ms = 0; ms < 24; ms++) {
      world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: to });
      await world.pass(ms);
      await world.all.restart([0, from, to][ms % 3] ?? 0, "power loss");
      await world.pass(300);
      const has = [0, 1, 2].map((shard) => (shard === world.shardOf("t") ? 1 : 0));
      assert.deepEqual(world.blockCounts(), has, `${from} to ${to} after ${ms} ms`);
      assert.equal((await world.publish("t", 10)).duplicates, 10);
      await world.move("t", from);
    }
  }
});

test("a deleted topic is removed from its shard, even if the shard was down", async (t) => {
  const world = await TopicShards.start(t);
  for (const [topic, shard] of [
    ["a", 1],
    ["b", 2],
  ] as const) {
    await world.create(topic, shard);
    await world.publish(topic, 1);
  }
  const { inbox } = await world.subscribe({ topic: "a", group: "g" });
  world.all.kill(2);
  assert.ok(await world.done(world.events.deleteTopic("a")));
  assert.ok(await world.done(world.events.deleteTopic("b")));
  await world.all.restart(2);
  assert.deepEqual(world.blockCounts(), [0, 0, 0]);
  assert.equal(inbox.notifications.at(-1), "ended: Topic a was deleted");
  assert.equal((await world.publish("b", 1)).published, 1);
});

test("each partition is on one shard after a kill during a move to a shard with other partitions", async (t) => {
  for (const [from, to] of [
    [0, 1],
    [1, 2],
    [2, 0],
  ] as const) {
    const world = await TopicShards.start(t, { delayMsMax: 2 });
    const homes = [from, from, to];
    await world.divide("t", homes);
    await world.done(world.events.configureTopic("t", { maxAttempts: 1 }));
    await world.publish("t", 9);
    const take = world.events.takeEncoded({ topic: "t", group: "g", count: 9, waitMs: 0 });
    for (const { deliveryId } of await world.done(take.taken)) {
      await world.done(world.events.settleEncoded(deliveryId, { ok: false, error: "no" }));
    }
    for (let ms = 0; ms < 36; ms += 2) {
      const partitions = ms % 4 === 0 ? [1] : [0, 1];
      world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: to, partitions });
      await world.pass(ms);
      await world.all.restart([0, from, to][ms % 3] ?? 0, "power loss");
      await world.pass(300);
      const has = [0, 1, 2].map((shard) => world.homesOf("t").filter((at) => at === shard).length);
      assert.deepEqual(world.blockCounts(), has, `${from} to ${to} after ${ms} ms`);
      assert.equal((await world.publish("t", 9)).duplicates, 9);
      const dead = await world.done(world.all.engine(0).monitors.of("global").deadLetters({}));
      assert.equal(dead.items.length, 9);
      await world.divide("t", homes);
    }
  }
});
