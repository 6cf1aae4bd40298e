/**
 * Reads the segments of the dedup index. A segment is an immutable, sorted list of id hashes,
 * stored in these rows (see rows.ts):
 *
 *   kind 10  segment id → meta
 *     0   1  version: 1
 *     1   4  number of entries
 *     5   4  number of words in the Bloom filter
 *     9   6  newest: no event in the segment was created later, Unix ms
 *   kind 11  segment id, page number → page: up to DEDUP_ENTRIES_PER_PAGE × 16 bytes
 *     pages 0 …     entries: hash1 u32, hash2 u32, offset low u32, offset high u16,
 *                   partition u16; sorted by (hash1, hash2); all pages but the last one are full
 *     later pages   summary: the filter's words, then the first hash1 of each entry page
 *
 * All numbers are little-endian. The meta row is written last and deleted first; pages without a
 * meta row are ignored. Only the summary is kept in memory (16.1 bits per id). A lookup checks the
 * filter, finds the page by its first hash, and then reads and searches that page.
 */
import { assert } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { readKeyU32 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { bloomFilterMayContain, isBloomFilterSize } from "../../../base/bloom-filter.ts";
import type { DedupCandidateVisitor } from "./dedup-table.ts";
import { WORDS_PER_ENTRY, decodeEntryEventOffset, decodeEntryPartition } from "./dedup-table.ts";
import {
  dedupPageKey,
  dedupPagesPrefix,
  dedupSegmentKey,
  dedupSegmentPrefix,
  prefixUpperBound,
} from "../topics/rows.ts";

/**
 * The number of entries in a full page. With its checksum a page stays under 4080 bytes, which fit
 * in one LMDB overflow page; a few more entries would need two.
 */
export const DEDUP_ENTRIES_PER_PAGE = 252;
export const DEDUP_WORDS_PER_PAGE = DEDUP_ENTRIES_PER_PAGE * WORDS_PER_ENTRY;

const VERSION = 1;
const META_BYTES = 15;

const firstByte = new Uint8Array(Uint32Array.of(1).buffer)[0];
assert(firstByte === 1, "Pages are used as they are stored: the processor must be little-endian");

export interface DedupSegmentMeta {
  readonly id: number;
  readonly entries: number;
  readonly filterWords: number;
  readonly newest: number;
}

/** Returns the number of pages needed for this many entries. */
export function entryPageCount(entries: number): number {
  return Math.ceil(entries / DEDUP_ENTRIES_PER_PAGE);
}

/**
 * A completely written, sorted list of id hashes. Only its summary (a Bloom filter and each page's
 * first hash) is kept in memory.
 */
export class DedupSegment {
  readonly id: number;
  readonly entries: number;
  readonly newest: number;
  readonly #summary: Uint32Array;
  readonly #filter: Uint32Array;
  readonly #firstHashes: Uint32Array;

  constructor(meta: DedupSegmentMeta, summary: Uint32Array) {
    const pages = entryPageCount(meta.entries);
    assert(summary.length === meta.filterWords + pages, "A summary has a hash for every page");
    this.id = meta.id;
    this.entries = meta.entries;
    this.newest = meta.newest;
    this.#summary = summary;
    this.#filter = summary.subarray(0, meta.filterWords);
    this.#firstHashes = summary.subarray(meta.filterWords);
  }

  get memoryBytes(): number {
    return this.#summary.byteLength;
  }

  /** Checks the Bloom filter. It has rare false positives, but no false negatives. */
  mayHold(hash1: number, hash2: number): boolean {
    return bloomFilterMayContain(this.#filter, hash1, hash2);
  }

  /** Visits the entries with these hashes. Returns true if the visitor stopped the search. */
  candidates(
    hashes: readonly [number, number],
    view: ReadView,
    visit: DedupCandidateVisitor,
  ): boolean {
    const [hash1, hash2] = hashes;
    for (let page = this.#firstPage(hash1); page < this.#firstHashes.length; page++) {
      const words = readDedupPage(view, this, page);
      for (let at = firstEntry(words, hash1); at < words.length; at += WORDS_PER_ENTRY) {
        if (words[at] !== hash1 || (words[at + 1] as number) > hash2) return false;
        if (words[at + 1] !== hash2) continue;
        const high = words[at + 3] as number;
        if (
          visit(decodeEntryPartition(high), decodeEntryEventOffset(words[at + 2] as number, high))
        )
          return true;
      }
      // Equal hashes may continue in the next page.
      if ((this.#firstHashes[page + 1] ?? Number.POSITIVE_INFINITY) > hash1) return false;
    }
    return false;
  }

  /**
   * Returns the first page that may contain this hash: the last page that starts with a lower hash.
   */
  #firstPage(hash1: number): number {
    let low = 0;
    let high = this.#firstHashes.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#firstHashes[middle] as number) < hash1) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, low - 1);
  }
}

/** Returns the word index of the first entry whose hash1 is at least `hash1`. */
function firstEntry(words: Uint32Array, hash1: number): number {
  let low = 0;
  let high = words.length / WORDS_PER_ENTRY;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((words[middle * WORDS_PER_ENTRY] as number) < hash1) low = middle + 1;
    else high = middle;
  }
  return low * WORDS_PER_ENTRY;
}

/** Reads an entry page as 32-bit words. */
export function readDedupPage(
  view: ReadView,
  segment: { readonly id: number; readonly entries: number },
  page: number,
): Uint32Array {
  const entries = Math.min(DEDUP_ENTRIES_PER_PAGE, segment.entries - page * DEDUP_ENTRIES_PER_PAGE);
  return readWords(view, dedupPageKey(segment.id, page), entries * WORDS_PER_ENTRY);
}

function readWords(view: ReadView, key: Key, count: number): Uint32Array {
  const row = view.get(key);
  if (row?.length !== count * 4) {
    const id = readKeyU32(key, dedupSegmentPrefix.length);
    const page = readKeyU32(key, dedupSegmentPrefix.length + 4);
    const found = row === undefined ? "is missing" : `has ${row.length} bytes`;
    throw new CronosError(
      "CORRUPTION",
      `Page ${page} of dedup segment ${id} must have ${count * 4} bytes: it ${found}`,
      { details: { run: id, page } },
    );
  }
  if (row.byteOffset % 4 === 0) return new Uint32Array(row.buffer, row.byteOffset, count);
  const words = new Uint32Array(count);
  new Uint8Array(words.buffer).set(row);
  return words;
}

/**
 * Returns all completely written segments in id order, with their Bloom filters and page indexes
 * loaded.
 */
export function loadDedupSegments(
  view: ReadView,
  known: readonly DedupSegment[] = [],
): DedupSegment[] {
  const segments: DedupSegment[] = [];
  for (const [key, row] of view.range(dedupSegmentPrefix, prefixUpperBound(dedupSegmentPrefix))) {
    const meta = readMeta(readKeyU32(key, dedupSegmentPrefix.length), row);
    // A segment never changes, so a follower reads its filter only once.
    const same = known.find(
      ({ id, entries, newest }) =>
        id === meta.id && entries === meta.entries && newest === meta.newest,
    );
    segments.push(same ?? new DedupSegment(meta, readSummary(view, meta)));
  }
  return segments;
}

function readMeta(id: number, row: Uint8Array): DedupSegmentMeta {
  const bytes = Buffer.from(row.buffer, row.byteOffset, row.byteLength);
  const isKnown = bytes.length === META_BYTES && bytes[0] === VERSION;
  const filterWords = isKnown ? bytes.readUInt32LE(5) : 0;
  if (!isBloomFilterSize(filterWords)) {
    const message = `Meta of dedup segment ${id} must be of version ${VERSION}: it is not readable`;
    throw new CronosError("CORRUPTION", message, { details: { run: id } });
  }
  return { id, entries: bytes.readUInt32LE(1), filterWords, newest: bytes.readUIntLE(9, 6) };
}

function readSummary(view: ReadView, meta: DedupSegmentMeta): Uint32Array {
  const pages = entryPageCount(meta.entries);
  const summary = new Uint32Array(meta.filterWords + pages);
  for (let at = 0, page = pages; at < summary.length; at += DEDUP_WORDS_PER_PAGE, page++) {
    const count = Math.min(DEDUP_WORDS_PER_PAGE, summary.length - at);
    summary.set(readWords(view, dedupPageKey(meta.id, page), count), at);
  }
  return summary;
}

/** Writes the meta row, which marks the segment as complete. */
export function putDedupSegmentMeta(tx: Transaction, meta: DedupSegmentMeta): void {
  const bytes = Buffer.alloc(META_BYTES);
  bytes[0] = VERSION;
  bytes.writeUInt32LE(meta.entries, 1);
  bytes.writeUInt32LE(meta.filterWords, 5);
  bytes.writeUIntLE(meta.newest, 9, 6);
  tx.put(dedupSegmentKey(meta.id), bytes);
}

/** Deletes the segment with its pages. */
export function deleteDedupSegment(tx: Transaction, id: number): void {
  tx.delete(dedupSegmentKey(id));
  deleteDedupPages(tx, id);
}

export function deleteDedupPages(tx: Transaction, id: number): void {
  tx.deleteRange(dedupPagesPrefix(id), prefixUpperBound(dedupPagesPrefix(id)));
}
