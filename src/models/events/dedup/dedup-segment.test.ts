import assert from "node:assert/strict";
import { test } from "node:test";
import type { DedupEntry } from "../../../../test/support/dedup-segments.ts";
import {
  findOffsets,
  sortedEntrySource,
  hashedEntries,
  writeSegment,
} from "../../../../test/support/dedup-segments.ts";
import { RowStore } from "../../../../test/support/row-store.ts";
import { isCronosError } from "../../../base/errors.ts";
import { DedupSegmentWriter } from "./dedup-segment-writer.ts";
import type { DedupSegment } from "./dedup-segment.ts";
import { DEDUP_ENTRIES_PER_PAGE, loadDedupSegments } from "./dedup-segment.ts";
import { dedupPageKey, dedupSegmentKey } from "../topics/rows.ts";

test("DedupSegment.candidates() finds every entry of segments of all sizes", () => {
  for (const count of [
    1,
    DEDUP_ENTRIES_PER_PAGE,
    DEDUP_ENTRIES_PER_PAGE + 1,
    3 * DEDUP_ENTRIES_PER_PAGE,
    5000,
  ]) {
    const store = new RowStore();
    const entries = hashedEntries(0, count);
    const segment = writeSegment(store, 1, sortedEntrySource(entries));
    for (const entry of entries) {
      assert.ok(segment.mayHold(entry.hash1, entry.hash2));
      assert.deepEqual(findOffsets(store, segment, entry), [entry.offset]);
    }
    for (const entry of hashedEntries(count, 500)) {
      assert.deepEqual(findOffsets(store, segment, entry), []);
    }
  }
});

test("DedupSegment.candidates() follows equal hashes across page boundaries", () => {
  const store = new RowStore();
  const equal = Array.from({ length: 600 }, (_, k) => {
    return { hash1: 0x7fffffff, hash2: 5 + (k % 2), offset: k };
  });
  const segment = writeSegment(
    store,
    1,
    sortedEntrySource([...hashedEntries(10_000, 700), ...equal]),
  );
  const entry = { hash1: 0x7fffffff, hash2: 6, offset: 0 };
  assert.equal(findOffsets(store, segment, entry).length, 300);
  assert.equal(findOffsets(store, segment, { ...entry, hash2: 7 }).length, 0);
  let visits = 0;
  assert.ok(segment.candidates([entry.hash1, 6], store, () => ++visits === 200));
  assert.equal(visits, 200);
});

test("loadDedupSegments() reads the segments that have a meta row", () => {
  const store = new RowStore();
  const entries = hashedEntries(0, 2000);
  writeSegment(store, 4, sortedEntrySource(entries));
  writeSegment(store, 2, sortedEntrySource(hashedEntries(5000, 10)));
  const unfinished = new DedupSegmentWriter(9, sortedEntrySource(entries));
  store.run((tx) => unfinished.writeSlice(tx));
  const segments = loadDedupSegments(store);
  assert.deepEqual(
    segments.map(({ id, entries: count, newest }) => [id, count, newest]),
    [
      [2, 10, 1002],
      [4, 2000, 1004],
    ],
  );
  for (const entry of entries) {
    assert.deepEqual(findOffsets(store, segments[1] as DedupSegment, entry), [entry.offset]);
  }
});

test("loadDedupSegments() and candidates() report damaged rows with segment and page", () => {
  const store = new RowStore();
  const [entry] = hashedEntries(0, 1) as [DedupEntry];
  const segment = writeSegment(store, 4, sortedEntrySource([entry]));
  store.run((tx) => tx.put(dedupPageKey(4, 0), Buffer.alloc(15)));
  assert.throws(
    () => findOffsets(store, segment, entry),
    (error) =>
      isCronosError(error, "CORRUPTION") && /Page 0 of dedup segment 4/.test(error.message),
  );
  store.run((tx) => tx.delete(dedupPageKey(4, 1)));
  assert.throws(() => loadDedupSegments(store), /Page 1 of dedup segment 4 .* is missing/);
  store.run((tx) => tx.put(dedupSegmentKey(4), Buffer.of(2)));
  assert.throws(() => loadDedupSegments(store), /Meta of dedup segment 4/);
});
