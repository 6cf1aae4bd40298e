import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

const keyed = (id: string, key: number) => {
  return { topic: "t", id, payload: "x", meta: { partition_key: key } };
};

test("an id is stored once, even if it is published with different keys in different processes", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 3 });
  await world.divide("t", [0, 1, 2, 1]);
  await world.publish("t", 1);
  const keys = [0, 1, 2, 3, 4, 5];
  const sent = ["t-0", "new"].flatMap((id) => {
    return keys.map((key) => world.eventsAt(key % 3).publish(keyed(id, key)));
  });
  const receipts = await world.done(Promise.all(sent));
  assert.equal(receipts.filter(({ duplicate }) => !duplicate).length, 1);
  assert.equal(new Set(receipts.slice(6).map(({ partition }) => partition)).size, 1);
  const batch = keys.map((key) => keyed("batch", key));
  assert.equal((await world.done(world.events.publishBatch(batch))).published, 1);
  await world.all.restart(0);
  assert.equal((await world.done(world.eventsAt(1).publishBatch(batch))).published, 0);
  const allowed = world.events.publishBatch(batch, { allowDuplicate: true });
  assert.equal((await world.done(allowed)).published, 6);
  assert.equal(await world.done(world.events.cancel({ topic: "t", ids: ["batch"] })), 7);
});

test("a priority, a replacement by key, a limit and a transaction consolidate the topic", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  const needs = [
    () => events.publish(keyed("t-1", 3), { replace: true }),
    () =>
      events.limitGroup("g", "t", { concurrency: 1 }).then(() => events.limitGroup("g", "t", {})),
    () =>
      events
        .schedule({ topic: "t", name: "s", cron: "@every 1h", payload: "x" })
        .then(() => events.deleteSchedule("t", "s")),
    () => world.transact((tx) => tx.publish(keyed("in transaction", 3))),
    () => world.eventsAt(1).publish({ ...keyed("urgent", 1), priority: 5 }),
  ];
  await world.divide("t", [0, 1, 2]);
  await world.publish("t", 9);
  for (const need of needs) {
    await world.divide("t", [0, 1, 2]);
    await world.done<unknown>(need());
    assert.deepEqual(world.homesOf("t"), [1, 1, 1], String(need));
    assert.equal((await world.publish("t", 9)).duplicates, 9);
  }
  world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 2, partitions: [1] });
  assert.match((await world.waitForMove()) ?? "", /must stay together: its events have priorities/);
});

test("a duplicate gets the receipt of the oldest event with its id, on any shard", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  await world.divide("t", [0, 1, 2, 1]);
  const keys = [0, 1, 2, 3, 4, 5];
  const firsts: object[] = [];
  for (const id of keys) {
    firsts.push(await world.done(events.publish(keyed(`e${id}`, id))));
    // Age is recorded in milliseconds.
    await world.pass(5);
    const repeats = keys.map((key) => keyed(`e${id}`, key));
    await world.done(events.publishBatch(repeats, { allowDuplicate: true }));
  }
  for (const homes of [
    [0, 1, 2, 1],
    [2, 2, 2, 2],
  ]) {
    await world.divide("t", homes);
    for (const [id, first] of firsts.entries()) {
      for (const key of keys) {
        const receipt = await world.done(events.publish(keyed(`e${id}`, key)));
        assert.deepEqual(receipt, { ...first, duplicate: true });
      }
    }
  }
});
