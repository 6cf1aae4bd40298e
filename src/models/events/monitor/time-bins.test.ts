import assert from "node:assert/strict";
import { test } from "node:test";
import { binEdges } from "./time-bins.ts";

const now = Date.UTC(2030, 0, 1, 12);

test("binEdges() makes equal bins, none of less than a millisecond", () => {
  assert.deepEqual(binEdges({ from: 0, to: 30, bins: 3, scale: "linear" }, now), [0, 10, 20, 30]);
  assert.deepEqual(binEdges({ from: 0, to: 2, bins: 9, scale: "linear" }, now), [0, 1, 2]);
});

test("binEdges() on the logarithmic axis gives stable edges: seconds near now, days far away", () => {
  const edgesAt = (time: number): number[] => {
    return binEdges(
      { from: time - 7 * 864e5, to: time + 30 * 864e5, bins: 100, scale: "log" },
      time,
    );
  };
  const edges = edgesAt(now);
  const widths = edges.slice(1).map((edge, bin) => edge - (edges[bin] as number));
  assert.equal(widths.length, 100);
  assert.ok(Math.min(...widths) < 10_000 && Math.max(...widths) > 864e5);
  assert.ok(edgesAt(now + 2000).filter((edge) => edges.includes(edge)).length > 70);
});
