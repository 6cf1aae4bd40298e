import assert from "node:assert/strict";
import { test } from "node:test";
import {
  findOffsets,
  sortedEntrySource,
  hashedEntries,
  writeSegment,
} from "../../../../test/support/dedup-segments.ts";
import { RowStore } from "../../../../test/support/row-store.ts";
import { DedupMergeSource, dedupSegmentsToMerge } from "./dedup-merge.ts";
import { deleteDedupSegment, loadDedupSegments } from "./dedup-segment.ts";
import { dedupPageKey } from "../topics/rows.ts";

test("several segments are merged into one, and the old ones are deleted", () => {
  const store = new RowStore();
  const parts = [hashedEntries(0, 900), hashedEntries(900, 1), hashedEntries(2000, 3000)];
  const segments = parts.map((entries, k) =>
    writeSegment(store, k + 1, sortedEntrySource(entries)),
  );
  const merged = writeSegment(store, 7, new DedupMergeSource(store, segments));
  store.run((tx) => {
    for (const segment of segments) deleteDedupSegment(tx, segment.id);
  });
  assert.equal(merged.entries, 3901);
  for (const entry of parts.flat()) {
    assert.deepEqual(findOffsets(store, merged, entry), [entry.offset]);
  }
  const [loaded, ...others] = loadDedupSegments(store);
  assert.equal(loaded?.id, 7);
  assert.equal(others.length, 0);
  assert.deepEqual(store.range(dedupPageKey(0, 0), dedupPageKey(7, 0)), []);
});

test("dedupSegmentsToMerge() takes four segments of about the same size, small ones first", () => {
  const store = new RowStore();
  const segment = (id: number, entries: number) => {
    return writeSegment(store, id, sortedEntrySource(hashedEntries(id * 100_000, entries)));
  };
  const small = [1, 2, 3].map((id) => segment(id, 10 * id));
  const large = [4, 5, 6, 7].map((id) => segment(id, 17_000 + 100 * id));
  assert.deepEqual(dedupSegmentsToMerge(small), []);
  assert.deepEqual(dedupSegmentsToMerge([...large.slice(1), ...small]), []);
  const enough = [...small, segment(9, 16_383)];
  assert.deepEqual(dedupSegmentsToMerge([...large, ...enough]), enough);
});
