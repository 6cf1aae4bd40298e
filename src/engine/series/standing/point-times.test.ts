import assert from "node:assert/strict";
import { test } from "node:test";
import { PointTimeAllocator } from "./point-times.ts";

test("PointTimeAllocator gives each event of a series a distinct time within its millisecond", () => {
  const times = new PointTimeAllocator(1000);
  const timeOf = (at: number, offset: number, series = "m", partition = 0): bigint => {
    return times.timeOf({ at, partition, offset }, series, 2);
  };
  assert.equal(timeOf(1001, 1), 1_001_000_000n);
  assert.equal(timeOf(1002, 2), 1_002_000_000n);
  assert.equal(timeOf(1001, 3), 1_001_000_001n);
  assert.equal(timeOf(1001, 4, "other"), 1_001_000_000n);
  const before = new Set<bigint>();
  for (let offset = 0; offset < 1000; offset++) {
    for (const partition of [0, 1]) before.add(timeOf(1, offset, "m", partition));
  }
  assert.equal(before.size, 2000);
  for (const time of before) assert.ok(time >= 1_500_000n && time < 2_000_000n);
  // Add enough entries to evict the first ones.
  for (let at = 2000; at < 13_000; at++) timeOf(at, at);
  assert.ok(timeOf(1001, 5) >= 1_001_500_000n);
});
