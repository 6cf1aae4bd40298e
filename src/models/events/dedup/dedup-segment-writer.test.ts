import assert from "node:assert/strict";
import { test } from "node:test";
import { sortedEntrySource, hashedEntries } from "../../../../test/support/dedup-segments.ts";
import { RowStore } from "../../../../test/support/row-store.ts";
import { DedupSegmentWriter, DEDUP_PAGES_PER_WRITE } from "./dedup-segment-writer.ts";
import { loadDedupSegments } from "./dedup-segment.ts";
import { dedupPageKey } from "../topics/rows.ts";

test("DedupSegmentWriter.writeSlice() writes DEDUP_PAGES_PER_WRITE pages under 4 KiB at a time", () => {
  const store = new RowStore();
  const writer = new DedupSegmentWriter(1, sortedEntrySource(hashedEntries(0, 20_000)));
  for (let page = 0; !store.run((tx) => writer.writeSlice(tx)); page += DEDUP_PAGES_PER_WRITE) {
    const rows = store.range(dedupPageKey(1, page), dedupPageKey(2, 0));
    assert.equal(rows.length, DEDUP_PAGES_PER_WRITE);
    for (const [, row] of rows) assert.ok(row.length <= 4064);
  }
});

test("DedupSegmentWriter.finish() returns the segment that loadDedupSegments() then reads", () => {
  const store = new RowStore();
  const writer = new DedupSegmentWriter(6, sortedEntrySource(hashedEntries(0, 5000)));
  while (!store.run((tx) => writer.writeSlice(tx)));
  assert.deepEqual(loadDedupSegments(store), []);
  const segment = store.run((tx) => writer.finish(tx, 77));
  const [loaded] = loadDedupSegments(store);
  assert.equal(segment.newest, 77);
  assert.deepEqual(loaded, segment);
  assert.equal(loaded?.memoryBytes, segment.memoryBytes);
});
