import assert from "node:assert/strict";
import { test } from "node:test";
import { selectSegmentsToMerge } from "./segments-to-merge.ts";

test("selectSegmentsToMerge() takes the smallest class that is full, and all smaller segments", () => {
  const cases: readonly (readonly [sizes: number[], merged: number[]])[] = [
    [[], []],
    [[5, 6, 7], []],
    [[15, 16, 17, 18], []],
    [
      [16, 20, 40, 63],
      [16, 20, 40, 63],
    ],
    [
      [100, 16, 2, 17, 18, 5, 19],
      [16, 2, 17, 18, 5, 19],
    ],
    [
      [70, 80, 90, 99, 4, 5, 6, 7],
      [4, 5, 6, 7],
    ],
  ];
  for (const [sizes, merged] of cases) {
    assert.deepEqual(
      selectSegmentsToMerge(sizes, 4, (size) => size),
      merged,
      String(sizes),
    );
  }
});
