import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { tagSegmentsPrefix } from "./index-rows.ts";
import { NewSeriesBuffer } from "./new-series.ts";
import type { SeriesToCreate } from "./new-series.ts";
import type { Tag } from "./series-tags.ts";
import { StoredTagReader } from "./stored-tags.ts";
import { seriesIdsWithTagValue, readTagSegments } from "./tag-segment.ts";

function unknown(measurementId: number, ...tags: Tag[]): SeriesToCreate {
  return { measurementId, tags, hash: 0 };
}

test("NewSeriesBuffer writes tags, and segments for each tag of each measurement", async () => {
  const { shard } = await openTestShard();
  const made = new NewSeriesBuffer();
  const series = [
    unknown(1),
    unknown(1, ["h", "a"], ["r", "x"]),
    unknown(1, ["g", "a"], ["r", "x"]),
    unknown(2, ["g", "a"], ["r", "x"]),
    unknown(2, ["g", "a"], ["r", "x"], ["s", "y"]),
  ];
  const prefixes: string[] = [];
  shard.run((tx) => {
    for (const [place, each] of series.entries()) made.add(each, place + 1, false);
    assert.deepEqual(made.tagsOf(2), [
      ["h", "a"],
      ["r", "x"],
    ]);
    made.flush(tx, { number: 7, onSegment: (prefix) => prefixes.push(prefix) });
    assert.equal(made.tagsOf(2), undefined);
  });
  const idsOf = (measurementId: number, key: string, value: string): number[] => {
    const segments = readTagSegments(shard.tip, tagSegmentsPrefix(measurementId, key));
    return [...seriesIdsWithTagValue(shard.tip, segments, value)].flatMap((ids) => [...ids]);
  };
  assert.equal(prefixes.length, 8);
  assert.deepEqual(idsOf(1, "", ""), [1, 2, 3]);
  assert.deepEqual(idsOf(2, "", ""), [4, 5]);
  assert.deepEqual(idsOf(1, "r", "x"), [2, 3]);
  assert.deepEqual(idsOf(1, "h", "a"), [2]);
  assert.deepEqual(idsOf(2, "g", "a"), [4, 5]);
  assert.deepEqual(idsOf(2, "g", "b"), []);
  const stored = new StoredTagReader();
  assert.deepEqual(stored.get(shard.tip, 2, 5), [
    ["g", "a"],
    ["r", "x"],
    ["s", "y"],
  ]);
  assert.deepEqual(stored.get(shard.tip, 2, 3), undefined);
});

test("NewSeriesBuffer packs series that are created one at a time into shared rows", async () => {
  const { shard } = await openTestShard();
  const made = new NewSeriesBuffer();
  for (let id = 1; id <= 200; id++) {
    shard.run((tx) => {
      made.add(unknown(1, ["id", `${id}`]), id, id > 1);
      made.flush(tx, { number: id, onSegment: () => {} });
    });
  }
  assert.equal([...shard.tip.range("Si\x02", "Si\x03")].length, 4);
  const tags = Array.from(new StoredTagReader().all(shard.tip, 1), ([tag]) => tag?.[1]);
  assert.deepEqual(
    tags,
    Array.from({ length: 200 }, (_, i) => `${i + 1}`),
  );
});
