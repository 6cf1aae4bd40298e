import assert from "node:assert/strict";
import { test } from "node:test";
import { intersectIds, lowerBoundOfId, subtractIds, unionIds } from "./series-ids.ts";

function ids(...values: readonly number[]): Uint32Array {
  return Uint32Array.from(values);
}

test("unionIds() sorts and deduplicates small, large and sparse sets", () => {
  for (const [count, step] of [
    [10, 3],
    [10_000, 3],
    [10_000, 400_000],
  ] as const) {
    const all = Array.from({ length: count }, (_, i) => 5 + i * step);
    const odd = all.filter((_, i) => i % 2 === 1);
    const sets = [ids(...odd), ids(...all.slice(count / 2)), ids(...all.slice(0, count / 2))];
    assert.deepEqual([...unionIds(sets)], all);
  }
  assert.equal(unionIds([]).length, 0);
  assert.deepEqual([...unionIds([ids(1, 2), ids(3)])], [1, 2, 3]);
});

test("intersectIds(), subtractIds() and lowerBoundOfId() work on sorted ids", () => {
  const many = Uint32Array.from({ length: 100 }, (_, i) => i * 2);
  assert.deepEqual([...intersectIds(many, ids(3, 4, 198))], [4, 198]);
  assert.deepEqual([...intersectIds(ids(1, 2, 3), ids(2, 3, 4))], [2, 3]);
  assert.deepEqual([...subtractIds(ids(1, 2, 3), ids(2, 9))], [1, 3]);
  assert.deepEqual(
    [lowerBoundOfId(many, 5), lowerBoundOfId(many, 6), lowerBoundOfId(many, 999)],
    [3, 3, 100],
  );
});
