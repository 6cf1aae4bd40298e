import assert from "node:assert/strict";
import { test } from "node:test";
import { runCountingSteps } from "../../../../test/support/count-steps.ts";
import { finishSteps } from "../../../base/steps.ts";
import { sortAndDeduplicateIds, unionIdsInSteps } from "./series-id-union.ts";
import { IDS_PER_STEP } from "./series-ids.ts";

const ids = (values: readonly number[]): Uint32Array => Uint32Array.from(values);
const unite = (sets: readonly Uint32Array[]): number[] => [...finishSteps(unionIdsInSteps(sets))];

test("a union sorts and deduplicates small, large and sparse sets", () => {
  for (const [count, step] of [
    [10, 3],
    [10_000, 3],
    [10_000, 400_000],
    [100_000, 1],
    [100_000, 300],
  ] as const) {
    const all = Array.from({ length: count }, (_, i) => 5 + i * step);
    const odd = all.filter((_, i) => i % 2 === 1);
    const halves = [ids(all.slice(0, count / 2)), ids(all.slice(count / 2))];
    assert.deepEqual(unite(halves), all);
    assert.deepEqual(unite([ids(odd), ids(all)]), all);
    assert.deepEqual(unite([ids(odd), ...halves.toReversed()]), all);
    assert.deepEqual([...sortAndDeduplicateIds(ids([...odd, ...all.toReversed()]))], all);
    const singles = all.map((id) => Uint32Array.of(id));
    assert.deepEqual(unite(singles), all);
    assert.deepEqual(unite([...singles.slice(0, count / 2), ids(all.slice(count / 2))]), all);
    assert.deepEqual(unite([...singles.toReversed(), ids(odd)]), all);
  }
  assert.deepEqual(unite([]), []);
  assert.deepEqual(unite([ids([]), ids([1, 2]), ids([3])]), [1, 2, 3]);
});

test("a union takes one step for few ids, and more in proportion to their number", () => {
  const stepsFor = (length: number): number => {
    const sets = [0, 1].map((first) => Uint32Array.from({ length }, (_, i) => first + 2 * i));
    return runCountingSteps(unionIdsInSteps(sets)).steps;
  };
  assert.equal(stepsFor(1_000), 1);
  // The ids are first set in a bitmap, and then listed.
  assert.ok(stepsFor(10 * IDS_PER_STEP) >= 2 * 20);
});
