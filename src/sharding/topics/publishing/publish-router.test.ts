import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("a batch for several topics is stored on their shards, with one receipt", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("a", [1, 2]);
  await world.create("b", 2);
  const events = ["a", "b", "a", "new", "a", "a"].map((topic, n) => {
    return { topic, id: `e${n % 5}`, payload: n === 2 ? "" : "x" };
  });
  events.push({ topic: "a", id: "e1", payload: "x" });
  const receipt = await world.done(world.eventsAt(1).publishBatch(events));
  const errors = receipt.errors.map(({ index }) => index);
  assert.deepEqual([receipt.published, receipt.duplicates, errors], [5, 1, [2]]);
  assert.deepEqual(world.blockCounts(), [1, 1, 2]);
});

test("events keep their order around the first one with a partition key", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 5 });
  await world.divide("t", [0, 1, 2]);
  const sent = [];
  for (let n = 0; n < 90; n++) {
    const meta = n === 30 ? { partition_key: "k" } : {};
    sent.push(world.eventsAt(2).publish({ topic: "t", id: `e${n}`, payload: "x", meta }));
    await world.pass(n % 2);
  }
  const next = [0, 0, 0];
  for (const { partition, offset } of await world.done(Promise.all(sent))) {
    assert.equal(offset, next[partition]);
    next[partition] = offset + 1;
  }
});
