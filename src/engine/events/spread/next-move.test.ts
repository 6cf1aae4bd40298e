import assert from "node:assert/strict";
import { test } from "node:test";
import { nextMove } from "./next-move.ts";

/** Where topics with these rates end up, from the meta shard. */
function settled(rates: readonly number[], shards: readonly number[], stays?: number): number[] {
  const places = rates.map(() => 0);
  for (let moves = 0; ; moves++) {
    assert.ok(moves <= rates.length, "Topics move back and forth");
    const loads = rates.map((rate, topicId) => ({ topicId, rate, shard: places[topicId] ?? 0 }));
    const next = nextMove(loads, { shards, mayMove: (id) => id !== stays });
    if (next === undefined) return places;
    places[next.topicId] = next.to;
  }
}

test("busy topics spread, with few or none on the meta shard; quiet ones stay", () => {
  assert.deepEqual(settled([50_000], [0, 1]), [1]);
  assert.deepEqual(settled([500, 500, 500], [0, 1]), [0, 0, 0]);
  assert.deepEqual(settled([9_000, 49], [0, 1], 0), [0, 0]);
  assert.deepEqual(settled([9_000, 5_000], [0, 1], 0), [0, 1]);
  assert.deepEqual(settled([9_000], [0]), [0]);
  const eight = Array.from({ length: 8 }, () => 10_000);
  assert.deepEqual(settled(eight, [0, 1]).toSorted(), [0, 0, 0, 1, 1, 1, 1, 1]);
  assert.deepEqual(settled(eight, [0, 1, 2, 3]).toSorted(), [1, 1, 1, 2, 2, 2, 3, 3]);
});
