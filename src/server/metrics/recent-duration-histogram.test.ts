import assert from "node:assert/strict";
import { test } from "node:test";
import { RecentDurationHistogram } from "./recent-duration-histogram.ts";

test("percentiles cover the last minute, and are accurate to 5 %", () => {
  let now = 0;
  const recent = new RecentDurationHistogram({ monotonic: () => now });
  recent.add(5000);
  now = 70_000;
  assert.deepEqual(recent.percentiles, { p50Ms: 0, p99Ms: 0 });
  for (let ms = 1; ms <= 100; ms++, now += 500) recent.add(ms);
  const { p50Ms, p99Ms } = recent.percentiles;
  assert.ok(p50Ms >= 50 && p50Ms <= 52.5 && p99Ms >= 99 && p99Ms <= 104, `${p50Ms} ${p99Ms}`);
});
