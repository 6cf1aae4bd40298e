import assert from "node:assert/strict";
import { test } from "node:test";
import { groupTagEntries } from "../../../../test/support/tag-entries.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { tagSegmentsPrefix } from "./index-rows.ts";
import { readTagEntries } from "./tag-entries.ts";
import { seriesIdsWithTagValue, readTagSegments, TagSegmentWriter } from "./tag-segment.ts";

test("a value with too many series for one entry spans several entries and blocks", async () => {
  const { shard } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  shard.run((tx) => {
    const writer = new TagSegmentWriter(`${tagSegmentsPrefix(1, "k")}0001`, "");
    writer.add(tx, "a", 1);
    // The ids are added in descending order, and the writer sorts them within each entry.
    for (let id = 50_000; id > 1; id--) writer.add(tx, "b", id * 5);
    writer.add(tx, "c", 2);
    writer.finish(tx);
  });
  const segments = readTagSegments(shard.tip, tagSegmentsPrefix(1, "k"));
  const counts = ["a", "b", "c"].map((each) => {
    return [...seriesIdsWithTagValue(shard.tip, segments, each)].reduce(
      (sum, { length }) => sum + length,
      0,
    );
  });
  assert.deepEqual(counts, [1, 49_999, 1]);
  const source = { segments, deletedIds: Uint32Array.of(1, 10), decode: String };
  const merged = groupTagEntries(readTagEntries(shard.tip, source));
  assert.equal(merged.length, 2);
  assert.equal(merged[0]?.[0], "b");
  assert.deepEqual(merged[0]?.[1].slice(0, 2), [15, 20]);
});
