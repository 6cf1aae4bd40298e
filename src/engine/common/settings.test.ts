import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveEngineSettings, queryLimits } from "./settings.ts";

test("queryLimits() are enabled by default and follow the settings", () => {
  const { timeoutMs, concurrentMax, bucketsMax, heldMax, rowsMax } =
    queryLimits(resolveEngineSettings());
  const limits = [timeoutMs, concurrentMax, bucketsMax, heldMax, rowsMax];
  for (const limit of limits) assert.ok(limit > 0);
  const settings = resolveEngineSettings({
    queryTimeoutMs: 5,
    querySeriesMax: 6,
    queryPointsMax: 7,
  });
  const { timeoutMs: time, seriesMax, pointsMax } = queryLimits(settings);
  assert.deepEqual([time, seriesMax, pointsMax], [5, 6, 7]);
});
