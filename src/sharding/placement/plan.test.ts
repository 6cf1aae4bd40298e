import assert from "node:assert/strict";
import { test } from "node:test";
import { SlotMap } from "../../cluster/slot-map.ts";
import {
  withAddedShards,
  withDrainedShard,
  withMovedSlots,
  withRebalancedSlots,
  withShardCount,
} from "./plan.ts";
import type { ShardPlan } from "./plan.ts";

const one: ShardPlan = { map: new SlotMap(), kept: 1, drained: [], pinned: [] };

test("withShardCount() keeps uneven slot shares if the count is unchanged; withRebalancedSlots() does not", () => {
  const split = withMovedSlots(one, [0, 99], 1);
  assert.equal(withShardCount(split, 2), split);
  assert.equal(withRebalancedSlots(split).map.slotCountOf(1), 8192);
  assert.deepEqual(withShardCount(split, 1).map.owners, [0]);
});

test("withAddedShards() first uses the numbers of drained shards", () => {
  const drained = withDrainedShard(withAddedShards(one, 3), 1);
  assert.deepEqual(drained.map.owners, [0, 2, 3]);
  assert.deepEqual(withAddedShards(drained, 2).map.owners, [0, 1, 2, 3, 4]);
});

test("an impossible change is refused with a message that lists the valid values", () => {
  assert.throws(() => withAddedShards(one, 64), /Cannot add 64 shards to 1: the maximum is 64/);
  assert.throws(() => withDrainedShard(one, 0), /no other one has slots/);
  assert.throws(() => withDrainedShard(one, 2), /the shards with slots are 0/);
  assert.throws(() => withMovedSlots(one, [9, 8], 0), /from 0 to 16383: got 9-8/);
  assert.throws(() => withMovedSlots(one, [0, 16_384], 0), /got 0-16384/);
  assert.throws(() => withMovedSlots(one, [0, 1], 2), /from 0 to 1: got 2/);
});
