/**
 * A segment lists values of one tag of a measurement in sorted order, each with the series that
 * have it. An operation writes one segment per tag, and tag-segment-merger.ts merges small segments
 * into larger ones. For each of its tags, a series appears in exactly one segment.
 *
 *   state u8     0: entries follow inline; 1: entries are in blocks; 2: unfinished, and not read
 *   name         length and bytes of the tag key if the row key truncates it, otherwise length 0
 *   series       the number of series
 *   blocks       for each block, the length and bytes of a separator that is not greater than the
 *                block's first value and, unless truncated, not less than any earlier value
 *
 * Numbers are LEB128, and tag-value-block.ts defines entries and blocks. A pseudo-tag with an empty
 * key and value lists all series of the measurement.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU32, commonPrefixLength } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { SegmentCursor } from "../../segments/merged-cursors.ts";
import { MergedCursors } from "../../segments/merged-cursors.ts";
import { IndexByteReader, IndexByteWriter } from "../columns/index-bytes.ts";
import {
  segmentBlocksPrefix,
  prefixUpperBound,
  readTagKeyPart,
  measurementSegmentsPrefix,
} from "./index-rows.ts";
import type { SeriesIds } from "./series-ids.ts";
import { TagValueBlockReader, TagValueBlockWriter } from "./tag-value-block.ts";

/** The size in bytes at which a block is considered full. */
const BLOCK_BYTES = 8 * 1024;
/** The maximum number of ids in an entry. A value with more ids continues in the next entries. */
const ENTRY_IDS_MAX = 4096;
const FIRST_IDS = 16;
const SEPARATOR_BYTES_MAX = 256;

const segmentState = { inline: 0, blocks: 1, unfinished: 2 } as const;

/** A segment as stored in its row. */
export interface TagSegment {
  readonly key: Key;
  readonly isWhole: boolean;
  /** The full tag key if the row key truncates it, and "" otherwise. */
  readonly name: string;
  readonly seriesCount: number;
  readonly isInline: boolean;
  /** The row's value, and the offset at which the data after the header starts. */
  readonly bytes: Uint8Array;
  readonly at: number;
}

export function readTagSegment(key: Key, bytes: Uint8Array): TagSegment {
  const reader = new IndexByteReader(bytes);
  const state = reader.leb();
  const name = reader.binary(reader.leb());
  const seriesCount = reader.leb();
  const isInline = state === segmentState.inline;
  const isWhole = state !== segmentState.unfinished;
  return { key, isWhole, name, seriesCount, isInline, bytes, at: reader.at };
}

/** Returns the finished segments whose keys start with `prefix`. */
export function readTagSegments(view: ReadView, prefix: Key): TagSegment[] {
  const rows = view.range(prefix, prefixUpperBound(prefix));
  return Array.from(rows, ([key, bytes]) => readTagSegment(key, bytes)).filter(
    ({ isWhole }) => isWhole,
  );
}

/** A tag of a measurement. `key` is a binary string. */
export interface IndexedTagKey {
  readonly key: string;
  /** The key prefix of the tag's segments. */
  readonly prefix: Key;
}

/**
 * Yields the tags of a measurement in key order, except that truncated keys sort only by their
 * prefix. The empty pseudo-tag that lists all series comes first.
 */
export function* listIndexedTagKeys(
  view: ReadView,
  measurementId: number,
): Iterable<IndexedTagKey> {
  const start = measurementSegmentsPrefix(measurementId);
  const end = prefixUpperBound(start);
  for (let from = start; ;) {
    const [row] = view.range(from, end, { limit: 1 });
    if (row === undefined) return;
    const { bytes, next } = readTagKeyPart(row[0], start.length);
    const prefix = row[0].slice(0, next);
    yield { key: bytes ?? readTagSegment(...row).name, prefix };
    from = prefixUpperBound(prefix);
  }
}

export function removeTagSegment(tx: Transaction, { key, isInline }: TagSegment): void {
  tx.delete(key);
  if (isInline) return;
  const blocks = segmentBlocksPrefix(key);
  tx.deleteRange(blocks, prefixUpperBound(blocks));
}

/** Writes a segment in one or more operations. Values must be added in ascending order. */
export class TagSegmentWriter {
  readonly key: Key;
  readonly #name: string;
  readonly #entries = new TagValueBlockWriter();
  readonly #separators = new IndexByteWriter();
  #ids = new Uint32Array(FIRST_IDS);
  #count = 0;
  #isSorted = true;
  #value = "";
  /** The last value that was written. */
  #last = "";
  #blocks = 0;
  #seriesCount = 0;

  /** `name` is the full tag key if the segment's key truncates it, and "" otherwise. */
  constructor(key: Key, name: string) {
    this.key = key;
    this.#name = name;
  }

  /** Stores the segment as unfinished, so that its blocks can be cleaned up if it is abandoned. */
  begin(tx: Transaction): void {
    tx.put(this.key, this.#head(segmentState.unfinished).written());
  }

  add(tx: Transaction, value: string, id: number): void {
    if (value !== this.#value || this.#count === ENTRY_IDS_MAX) this.#endEntry(tx);
    this.#value = value;
    if (this.#count === this.#ids.length) this.#grow();
    if (this.#count > 0 && id < (this.#ids[this.#count - 1] as number)) this.#isSorted = false;
    this.#ids[this.#count++] = id;
  }

  /**
   * Writes the remaining entries and marks the segment as finished. An empty segment is deleted.
   */
  finish(tx: Transaction): void {
    this.#endEntry(tx);
    if (this.#seriesCount === 0) return tx.delete(this.key);
    const isInline = this.#blocks === 0;
    if (!isInline && this.#entries.length > 0) this.#endBlock(tx);
    const head = this.#head(isInline ? segmentState.inline : segmentState.blocks);
    const rest = isInline ? this.#entries.written() : this.#separators.written();
    head.raw(rest, 0, rest.length);
    tx.put(this.key, head.written());
  }

  #head(state: number): IndexByteWriter {
    const head = new IndexByteWriter();
    head.leb(state);
    head.leb(this.#name.length);
    head.binary(this.#name);
    head.leb(this.#seriesCount);
    return head;
  }

  #endEntry(tx: Transaction): void {
    if (this.#count === 0) return;
    if (this.#entries.length >= BLOCK_BYTES) this.#endBlock(tx);
    if (this.#entries.length === 0) this.#addSeparator();
    if (!this.#isSorted) this.#ids.subarray(0, this.#count).sort();
    this.#entries.add(this.#value, this.#ids, this.#count);
    this.#last = this.#value;
    this.#seriesCount += this.#count;
    this.#count = 0;
    this.#isSorted = true;
  }

  #grow(): void {
    const ids = new Uint32Array(ENTRY_IDS_MAX);
    ids.set(this.#ids);
    this.#ids = ids;
  }

  #addSeparator(): void {
    const length = Math.min(commonPrefixLength(this.#last, this.#value) + 1, SEPARATOR_BYTES_MAX);
    const separator = this.#value.slice(0, length);
    this.#separators.leb(separator.length);
    this.#separators.binary(separator);
  }

  #endBlock(tx: Transaction): void {
    tx.put(segmentBlocksPrefix(this.key) + encodeKeyU32(this.#blocks++), this.#entries.written());
    this.#entries.clear();
  }
}

/** Iterates over the entries of a segment. */
export class TagSegmentCursor implements SegmentCursor {
  readonly #segment: TagSegment;
  #block: TagValueBlockReader | undefined;
  #next = 0;

  constructor(segment: TagSegment) {
    this.#segment = segment;
  }

  /** The current entry. */
  get entry(): TagValueBlockReader {
    return this.#block as TagValueBlockReader;
  }

  /** Advances to the next entry, or returns false at the end. The segment must not have changed. */
  next(view: ReadView): boolean {
    while (this.#block?.next() !== true) {
      this.#block = this.#open(view, this.#next++);
      if (this.#block === undefined) return false;
    }
    return true;
  }

  /** Moves to the first entry of a value. Returns false if the segment lacks the value. */
  seek(view: ReadView, value: string): boolean {
    this.#next = this.#segment.isInline ? 0 : blockOf(this.#segment, value);
    for (;;) {
      this.#block = undefined;
      if (!this.next(view)) return false;
      // If a separator was truncated, the value may start in an earlier block.
      if (this.#next === 1 || this.entry.compare(value) < 0) break;
      this.#next -= 2;
    }
    while (this.entry.compare(value) < 0) if (!this.next(view)) return false;
    return this.entry.compare(value) === 0;
  }

  #open(view: ReadView, number: number): TagValueBlockReader | undefined {
    const { isInline, bytes, at, key } = this.#segment;
    if (isInline) return number === 0 ? new TagValueBlockReader(bytes, at) : undefined;
    const block = view.get(segmentBlocksPrefix(key) + encodeKeyU32(number));
    return block === undefined ? undefined : new TagValueBlockReader(block);
  }
}

/** Iterates over the entries of several segments, in the order of values. */
export function openMergedSegmentCursor(
  view: ReadView,
  segments: readonly TagSegment[],
): MergedCursors<TagSegmentCursor> {
  const cursors = segments.map((segment) => new TagSegmentCursor(segment));
  return new MergedCursors(view, cursors, (a, b) => a.entry.value < b.entry.value);
}

/** Returns the number of the last block whose separator is less than `value`, or 0 if none is. */
function blockOf({ bytes, at }: TagSegment, value: string): number {
  const reader = new IndexByteReader(bytes, at);
  let block = 0;
  for (let number = 0; !reader.isDone; number++) {
    const length = reader.leb();
    if (!isBefore(reader, length, value)) break;
    block = number;
  }
  return block;
}

/** Consumes a string of `length` bytes and returns whether it sorts before `value`. */
function isBefore(reader: IndexByteReader, length: number, value: string): boolean {
  const { bytes, at } = reader;
  reader.at += length;
  const end = Math.min(length, value.length);
  for (let i = 0; i < end; i++) {
    const difference = (bytes[at + i] as number) - value.charCodeAt(i);
    if (difference !== 0) return difference < 0;
  }
  return length < value.length;
}

/** Yields the sets of series ids that the segments list for a value. */
export function* seriesIdsWithTagValue(
  view: ReadView,
  segments: readonly TagSegment[],
  value: string,
): Iterable<SeriesIds> {
  for (const segment of segments) {
    const cursor = new TagSegmentCursor(segment);
    if (!cursor.seek(view, value)) continue;
    do {
      yield cursor.entry.readIds();
    } while (cursor.next(view) && cursor.entry.compare(value) === 0);
  }
}
