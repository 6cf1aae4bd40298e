import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("a topic without deduplication stores the same id under each partition key", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1, 2]);
  const stored = async (key: number) => {
    await world.pass(5);
    return (await world.publish("t", 1, { meta: { partition_key: `${key}` } })).published;
  };
  assert.deepEqual([await stored(1), await stored(2), await stored(3)], [1, 0, 0]);
  await world.done(world.events.configureTopic("t", { dedupTtlMs: 0 }));
  assert.deepEqual([await stored(1), await stored(2), await stored(3)], [1, 1, 1]);
});
