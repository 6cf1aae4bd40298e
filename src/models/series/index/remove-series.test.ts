import assert from "node:assert/strict";
import { test } from "node:test";
import { groupTagEntries } from "../../../../test/support/tag-entries.ts";
import { finishSteps } from "../../../base/steps.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { SeriesIndex } from "./series-index.ts";

const measurement = 1;

test("removeSeriesRows removes sparse and dense sets of ids, each only once", async () => {
  const { shard } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  const index = new SeriesIndex(shard.tip);
  const left = new Set(Array.from({ length: 5000 }, (_, i) => i + 1));
  shard.run((tx) => {
    for (const id of left) {
      const found = index.lookUp(tx, measurement, [["id", `${id}`]]);
      if (typeof found !== "number") index.create(tx, found);
    }
    index.flush(tx);
  });
  const removed = [
    [3, 4999, 5000, 9000],
    Array.from({ length: 900 }, (_, i) => 100 + i * 3),
    [1, 3, 64, 65, 2000],
    [],
  ].map((ids) => {
    const there = ids.filter((id) => left.delete(id));
    const count = shard.run((tx) => index.removeSeries(tx, measurement, Uint32Array.from(ids)));
    assert.equal(count, there.length);
    return count;
  });
  assert.deepEqual(removed, [3, 900, 4, 0]);
  const ids = Array.from(index.tagsOfAll(shard.tip, measurement), ([tag]) => Number(tag?.[1]));
  assert.deepEqual(ids, [...left]);
  assert.deepEqual([...finishSteps(index.seriesOf(shard.tip, measurement))], [...left]);
  assert.equal(groupTagEntries(index.tagValues(shard.tip, measurement, "id")).length, left.size);
});
