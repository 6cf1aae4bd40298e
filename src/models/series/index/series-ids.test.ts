import assert from "node:assert/strict";
import { test } from "node:test";
import { intersectIds, lowerBoundOfId, subtractIds } from "./series-ids.ts";

function ids(...values: readonly number[]): Uint32Array {
  return Uint32Array.from(values);
}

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
