import assert from "node:assert/strict";
import { test } from "node:test";
import { groupTagEntries } from "../../../../test/support/tag-entries.ts";
import fc from "fast-check";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { tagSegmentsPrefix } from "./index-rows.ts";
import { readTagEntries } from "./tag-entries.ts";
import { emptySeriesIds } from "./series-ids.ts";
import { seriesIdsWithTagValue, readTagSegments, TagSegmentWriter } from "./tag-segment.ts";

/** The values share long prefixes, so that separators are truncated. */
const value = fc.oneof(
  fc.stringMatching(/^[ab\0]{0,4}$/),
  fc.nat(400).map((n) => `host_${n}`),
  fc.tuple(fc.nat(3), fc.nat(40)).map(([a, b]) => `${a}${"x".repeat(300)}${b}`),
);
const run = fc.array(fc.tuple(value, fc.integer({ min: 1, max: 300 })), { maxLength: 300 });

test("segments return the series of each value, both separately and merged", async () => {
  const property = fc.asyncProperty(fc.array(run, { maxLength: 4 }), value, async (runs, other) => {
    const { shard } = await openTestShard({ memtableBytesMax: 2 ** 26 });
    const expected = new Map<string, number[]>();
    let id = 0;
    for (const [number, values] of runs.entries()) {
      const sorted = new Map(values.toSorted(([a], [b]) => (a < b ? -1 : 1)));
      shard.run((tx) => {
        const writer = new TagSegmentWriter(`${tagSegmentsPrefix(1, "k")}000${number}`, "");
        for (const [each, count] of sorted) {
          const ids = expected.get(each) ?? [];
          expected.set(each, ids);
          for (let i = 0; i < count; i++) {
            ids.push(++id);
            writer.add(tx, each, id);
          }
        }
        writer.finish(tx);
      });
    }
    const { tip } = shard;
    const read = readTagSegments(tip, tagSegmentsPrefix(1, "k"));
    const idsOf = (each: string) =>
      [...seriesIdsWithTagValue(tip, read, each)].flatMap((ids) => [...ids]);
    for (const [each, ids] of expected) assert.deepEqual(idsOf(each), ids);
    assert.deepEqual(idsOf(other), expected.get(other) ?? []);
    const source = { segments: read, deletedIds: emptySeriesIds, decode: String };
    const values = groupTagEntries(readTagEntries(tip, source));
    assert.deepEqual(
      values,
      [...expected].toSorted(([a], [b]) => (a < b ? -1 : 1)),
    );
  });
  await fc.assert(property, { numRuns: 60 });
});
