import assert from "node:assert/strict";
import { test } from "node:test";
import { nextMove } from "./next-move.ts";

/** Where the partitions of topics with these rates end up, from the meta shard. */
function homesOf(rates: readonly number[], shards: readonly number[], how: Setting = {}) {
  const { stays, isDivisible = true, homes = [0] } = how;
  const places = rates.map(() => homes);
  for (let moves = 0; ; moves++) {
    assert.ok(moves <= rates.length, "Topics move back and forth");
    const loads = rates.map((rate, topicId) => {
      return { topicId, rate, isDivisible, homes: places[topicId] ?? [] };
    });
    const next = nextMove(loads, { shards, mayMove: (id) => id !== stays });
    if (next === undefined) return places;
    places[next.topicId] = next.homes;
  }
}

interface Setting {
  readonly stays?: number | undefined;
  readonly isDivisible?: boolean;
  readonly homes?: readonly number[];
}

function settled(rates: readonly number[], shards: readonly number[], stays?: number): number[] {
  return homesOf(rates, shards, { stays }).flat();
}

test("a topic that is too much for one shard is divided evenly, with few moves", () => {
  const homes = [0, 0, 0, 0, 0, 0];
  assert.deepEqual(homesOf([9_000], [0, 1, 2], { homes }), [[0, 0, 1, 1, 2, 2]]);
  assert.deepEqual(homesOf([4_000], [0, 1, 2], { homes }), [homes]);
  assert.deepEqual(homesOf([9_000], [0, 1, 2], { homes, isDivisible: false }), [homes]);
  assert.deepEqual(homesOf([9_000], [0, 1, 2], { homes: [2, 2] }), [[2, 1]]);
  const halves = [0, 0, 0, 1, 1, 1];
  assert.deepEqual(homesOf([20_000], [0, 1, 2], { homes: halves }), [[0, 0, 2, 1, 1, 2]]);
  assert.deepEqual(homesOf([9_000, 9_000], [0, 1], { homes: [0, 0] }).flat(), [1, 1, 0, 0]);
});

test("busy topics spread, with fewer on the meta shard; quiet ones stay", () => {
  assert.deepEqual(settled([50_000], [0, 1]), [0]);
  assert.deepEqual(settled([500, 500, 500], [0, 1]), [0, 0, 0]);
  assert.deepEqual(settled([9_000, 49], [0, 1], 0), [0, 0]);
  assert.deepEqual(settled([9_000, 5_000], [0, 1], 0), [0, 1]);
  assert.deepEqual(settled([9_000], [0]), [0]);
  const eight = Array.from({ length: 8 }, () => 10_000);
  assert.deepEqual(settled(eight, [0, 1]).toSorted(), [0, 0, 0, 0, 1, 1, 1, 1]);
  assert.deepEqual(settled(eight, [0, 1, 2, 3]).toSorted(), [0, 0, 1, 1, 2, 2, 3, 3]);
});
