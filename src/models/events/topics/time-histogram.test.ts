import assert from "node:assert/strict";
import { test } from "node:test";
import { distributeOverBins, TimeHistogram } from "./time-histogram.ts";

test("TimeHistogram is exact while there are few times", () => {
  const counts = new TimeHistogram();
  for (const time of [4, 5, 9, 10, 20]) counts.add(time, 2);
  counts.add(9, -1);
  const bins = [0, 0];
  assert.deepEqual([counts.addTo([5, 10, 20], bins), bins], [[], [3, 2]]);
});

test("TimeHistogram widens its slots when there are many, and returns those that an edge cuts", () => {
  const counts = new TimeHistogram();
  for (let time = 0; time < 60_000; time++) counts.add(time, 1);
  const bins = [0, 0];
  const cut = counts.addTo([500, 10_000, 20_250], bins);
  assert.deepEqual(
    [cut.map(({ from }) => from), bins],
    [
      [0, 20_000],
      [9000, 10_000],
    ],
  );
  for (const slot of cut) distributeOverBins(slot, [500, 10_000, 20_250], bins);
  assert.deepEqual(bins, [9500, 10_250]);
});
