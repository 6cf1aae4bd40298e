import assert from "node:assert/strict";
import { test } from "node:test";
import { mergeSortInSteps } from "./sorted-runs.ts";

test("mergeSortInSteps() sorts as toSorted() does, with few comparisons in each step", () => {
  for (const length of [0, 1, 2_048, 2_049, 4_096, 20_000]) {
    const items = Array.from({ length }, (_, place) => ({ key: (place * 7_919) % 101, place }));
    let compared = 0;
    let most = 0;
    const steps = mergeSortInSteps(items, (a, b) => {
      most = Math.max(most, ++compared);
      return a.key - b.key;
    });
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) compared = 0;
    assert.deepEqual(
      step.value,
      items.toSorted((a, b) => a.key - b.key),
    );
    assert.ok(most < 25_000, `${most} comparisons in one step of ${length} items`);
  }
});
