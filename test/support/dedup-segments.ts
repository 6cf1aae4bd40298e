/** Helpers that build segments of the deduplication index in a RowStore and search them. */
import assert from "node:assert/strict";
import { primaryDedupHash, secondaryDedupHash } from "../../src/models/events/dedup/dedup-hash.ts";
import type { DedupEntrySource } from "../../src/models/events/dedup/dedup-segment-writer.ts";
import { DedupSegmentWriter } from "../../src/models/events/dedup/dedup-segment-writer.ts";
import type { DedupSegment } from "../../src/models/events/dedup/dedup-segment.ts";
import { DedupTable } from "../../src/models/events/dedup/dedup-table.ts";
import type { RowStore } from "./row-store.ts";

/** The index entry of one event id. All entries belong to partition 3. */
export interface DedupEntry {
  readonly hash1: number;
  readonly hash2: number;
  readonly offset: number;
}

/** Returns `count` entries with well-distributed hashes and offsets starting at `first`. */
export function hashedEntries(first: number, count: number): DedupEntry[] {
  return Array.from({ length: count }, (_, k) => {
    const offset = first + k;
    return { hash1: primaryDedupHash(1, offset), hash2: secondaryDedupHash(1, offset), offset };
  });
}

/** Returns a source that yields the entries in sorted order. */
export function sortedEntrySource(entries: readonly DedupEntry[]): DedupEntrySource {
  const table = new DedupTable();
  for (const { hash1, hash2, offset } of entries) {
    assert.ok(table.add(hash1, hash2, 3, offset));
  }
  let position = 0;
  return {
    entries: table.count,
    read: (into) => {
      position = table.read(position, into);
    },
  };
}

/** Writes a segment slice by slice. The time of its newest entry is set to 1000 + id. */
export function writeSegment(store: RowStore, id: number, from: DedupEntrySource): DedupSegment {
  const writer = new DedupSegmentWriter(id, from);
  while (!store.run((tx) => writer.writeSlice(tx)));
  return store.run((tx) => writer.finish(tx, 1000 + id));
}

/** Returns the offsets of all entries in the segment that have the given hashes. */
export function findOffsets(
  store: RowStore,
  segment: DedupSegment,
  { hash1, hash2 }: DedupEntry,
): number[] {
  const found: number[] = [];
  segment.candidates([hash1, hash2], store, (partition, offset) => {
    assert.equal(partition, 3);
    found.push(offset);
    return false;
  });
  return found;
}
