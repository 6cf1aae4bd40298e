import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { until } from "../../../../test/support/until.ts";
import { SeriesStorage } from "../../../models/series/points/storage.ts";
import { SeriesWriteFeed } from "../results/series-feed.ts";
import { LatePointWatcher } from "./late-point-watcher.ts";

test("LatePointWatcher resumes from the saved positions, and requests that they be saved", async () => {
  const { shard, clock } = await openTestShard();
  const storage = new SeriesStorage({ shard, clock, onError: assert.ifError });
  const write = async (time: bigint): Promise<number> => {
    const batch = seriesBatch([{ seriesId: 1, time, fields: { 0: 1 } }]);
    await shard.execute((tx) => storage.write(tx, batch));
    return shard.durableIndex;
  };
  let kept = await write(1n);
  const second = await write(2n);
  const noted: number[] = [];
  const watch: LatePointWatcher = new LatePointWatcher({
    shard,
    clock,
    feed: new SeriesWriteFeed(shard, { clock }),
    kept: () => [kept],
    keep: () => (kept = watch.seen),
    note: ({ index }) => void noted.push(index),
    warn: assert.fail,
  });
  watch.start();
  await until(() => watch.seen >= second);
  await shard.flush();
  await clock.advance(1000);
  assert.deepEqual([noted, kept], [[second], second]);
  watch.stop();
});
