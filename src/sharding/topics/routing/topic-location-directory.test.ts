import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

const event = (id: string) => ({ topic: "t", id, payload: "x" });

test("any process publishes to a topic on any shard, even while the topic moves", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 3 });
  await world.create("t", 0);
  const offsets: Promise<{ offset: number }>[] = [];
  for (const shard of [1, 2, 0, 2]) {
    offsets.push(world.eventsAt(1).publish(event(`${offsets.length}`)));
    await world.pass(10);
    world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard });
    for (let ms = 0; ms < 60; ms++) {
      offsets.push(world.eventsAt(1).publish(event(`${offsets.length}`)));
      await world.pass(1);
    }
    assert.equal(await world.waitForMove(), undefined);
  }
  const stored = (await world.done(Promise.all(offsets))).map(({ offset }) => offset);
  assert.deepEqual(stored, [...offsets.keys()]);
});

test("events go to a recreated topic, not to the deleted topic of the same name", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 5 });
  await world.create("t", 1);
  const again = world.events.deleteTopic("t").then(() => world.eventsAt(2).publish(event("1")));
  await world.done(again);
  assert.equal((await world.done(world.events.get("t", "1")))?.offset, 0);
  assert.equal(world.shardOf("t"), 0);
});

test("a restarted process learns the topic locations, and waits for the meta shard", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [1, 2]);
  await world.all.restart(2);
  world.all.kill(0);
  await world.all.settle();
  const published = world.eventsAt(2).publishBatch(["1", "2", "3", "4"].map(event));
  await world.all.restart(0);
  assert.equal((await world.done(published)).published, 4);
  assert.deepEqual(world.blockCounts(), [0, 1, 1]);
});
