import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

const idsOf = (world: TopicShards, name: string) => {
  return [0, 1, 2].map((shard) => {
    const { groups, catalog } = world.model(shard);
    const group = groups.of(catalog.get("t")).get(name);
    return group && `${group.id} ${group.moves}`;
  });
};

test("a group has one id and one count of seeks on all shards", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 3 });
  const { events } = world;
  await world.divide("t", [0, 1, 2, 2]);
  await world.done(Promise.all([events.createGroup("g", "t"), events.pauseGroup("g", "t", true)]));
  await world.subscribe({ topic: "t", group: "one", partition: 1 });
  await world.done(events.seekGroup("g", "t", { position: "latest" }));
  await world.subscribe({ topic: "t", group: "g", partition: 0, replay: true });
  assert.deepEqual(idsOf(world, "g"), ["1 3", "1 3", "1 3"]);
  assert.deepEqual(idsOf(world, "one"), ["2 0", "2 0", "2 0"]);
  assert.equal(await world.done(events.deleteGroup("g", "t")), true);
  assert.deepEqual(idsOf(world, "g"), [undefined, undefined, undefined]);
});

test("a refused call does not create a group", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1, 2]);
  await world.done(world.events.createGroup("workers", "t"));
  await assert.rejects(world.done(world.events.pauseGroup("wokrers", "t", true)), /did you mean/);
  await assert.rejects(world.subscribe({ topic: "t", group: "g", from: 1 }), /at most 0, the end/);
  await assert.rejects(world.subscribe({ topic: "t", group: "g", credits: 0 }), /credits must/);
  assert.equal((await world.done(world.events.listGroups())).length, 1);
  await world.publish("t", 1);
  assert.deepEqual((await world.subscribe({ topic: "t", group: "g", from: 1 })).inbox.ids, []);
});
