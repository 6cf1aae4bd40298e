import assert from "node:assert/strict";
import { test } from "node:test";
import { pointPerHost, SeriesShards } from "../../../../test/support/sharded-series.ts";

test("openSeriesModels() keeps points in its own storage while there is one shard", async (t) => {
  const series = await SeriesShards.start(t, { count: 2, spread: 1 });
  for (const count of [1, 2, 1]) {
    await series.all.spreadOver(count);
    await series.all.restart(0);
    const { points, own, spread } = series.engine.seriesModels;
    assert.equal(points, count === 1 ? own : spread);
    assert.equal(await series.usesOutbox(pointPerHost("v=1", count)), count > 1);
  }
  assert.deepEqual(await series.stored(), [24, 0]);
});
