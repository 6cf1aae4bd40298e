import assert from "node:assert/strict";
import { test } from "node:test";
import { BufferedMetrics } from "./metrics-collector.ts";

test("BufferedMetrics buffers event metrics until they are taken, and rounds the lags", () => {
  const metrics = new BufferedMetrics();
  metrics.count("eventsPublished", 2);
  metrics.count("eventsPublished");
  metrics.count("scheduleRuns");
  metrics.count("memtableFlushes");
  metrics.observe("commit", 1);
  for (const lagMs of [0, 1_201, 1_249]) metrics.observe("fireLag", lagMs, 2);
  const { counts, lags } = metrics.take();
  assert.deepEqual(
    [...counts],
    [
      ["eventsPublished", 3],
      ["scheduleRuns", 1],
    ],
  );
  assert.deepEqual(
    [...lags],
    [
      [0, 2],
      [1_200, 4],
    ],
  );
  assert.equal(metrics.take().counts.size, 0);
});
