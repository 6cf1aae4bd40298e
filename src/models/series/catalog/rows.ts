/**
 * The keys of the rows that hold points. docs/design/formats/series.md describes their values.
 *
 *   row       key                                                                value
 *   chunk     "Sw", head u32, record u48, position u32                           chunk.ts
 *   block     "Sb", policy u32, window u32, series u32, span u8, first u56,
 *             head u32                                                           block.ts
 *   newest    "Sb", policy u32, window u32, 0 u32, series u32                    newest-point.ts
 *   window    "St", policy u32, window u32                                       window-stats.ts
 *   seal      "Sp", head u32                                                     sealer.ts
 *   drop      "Sd", number u48                                                   drop-markers.ts
 *   sealed    "Sn"                                                               sealer.ts
 *   outbox    "So", record u48, position u32                                     outbox-entry.ts
 *   delivered "Sm"                                                               outbox-entry.ts
 *   forwarded "Sq"                                                               outbox-entry.ts
 *   removal   "Sr"                                                               point-removal-log.ts
 *
 * A window is encoded as its start hour plus 2^31. `first` is the time offset of a block's first
 * point, and `span` is its duration class, a size class for the time between its first and last
 * points. To find all blocks that overlap a time range, a reader starts each duration class that
 * class's maximum length before the range.
 */
import { assert } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import {
  joinKey,
  keyAfterPrefix,
  encodeKeyU32,
  encodeKeyU48,
  encodeKeyU8,
  readKeyU32,
  readKeyU48,
} from "../../../base/key.ts";
import { WINDOW_OFFSET_END_NS } from "./series-time.ts";

export const pointChunkRowPrefix: Key = "Sw";
export const pointBlockPrefix: Key = "Sb";
export const windowStatsPrefix: Key = "St";
export const headSealProgressPrefix: Key = "Sp";
export const dropMarkerPrefix: Key = "Sd";
export const sealedHeadWatermarkKey: Key = "Sn";
export const pointRemovalLogKey: Key = "Sr";
export const outboxPrefix: Key = "So";
export const lastAppliedOutboxEntryKey: Key = "Sm";
export const forwardedChunkMarkerKey: Key = "Sq";

const HOUR_BIAS = 0x80000000;
const U32 = 2 ** 32;
const U48 = 2 ** 48;
/** The byte offsets of the parts of a block key. */
const WINDOW_AT = 6;
const SERIES_AT = 10;
const SPAN_AT = 14;
const FIRST_AT = 15;
const HEAD_AT = 22;
const BLOCK_KEY_BYTES = 26;

/**
 * Blocks are classified by the time that they cover. This is the maximum for each duration class:
 * 16^span minutes, in nanoseconds.
 */
const spanLengths = [0, 1, 2, 3, 4].map((span) => 16 ** span * 60e9);

/** A bit mask that selects blocks of every duration class (see `spanLengths`). */
export const allBlockDurationsMask = 2 ** spanLengths.length - 1;

/** A range of keys from `start` (inclusive) to `end` (exclusive). */
export interface KeyRange {
  readonly start: Key;
  readonly end: Key | undefined;
}

/** Identifies a time window of a retention policy. */
export interface TimeWindowId {
  readonly policyId: number;
  readonly startHour: number;
}

/** The decoded parts of a block key. */
export interface BlockKeyFields extends TimeWindowId {
  readonly seriesId: number;
  readonly span: number;
  readonly first: number;
  readonly sequence: number;
}

export function prefixKeyRange(prefix: Key): KeyRange {
  return { start: prefix, end: keyAfterPrefix(prefix) };
}

/**
 * Identifies a chunk (the row that stores one write) by the number of its in-memory head, its log
 * record and its position among that record's chunks.
 */
export interface PointChunkId {
  readonly head: number;
  readonly record: number;
  readonly place: number;
}

export function pointChunkRowKey({ head, record, place }: PointChunkId): Key {
  return pointChunkRowPrefix + encodeKeyU32(head) + encodeKeyU48(record) + encodeKeyU32(place);
}

/** Returns the key range of the stored writes (chunks) that belong to one in-memory head. */
export function headBufferChunksKeyRange(head: number): KeyRange {
  return prefixKeyRange(pointChunkRowPrefix + encodeKeyU32(head));
}

export function decodePointChunkRowKey(key: Key): PointChunkId {
  return { head: readKeyU32(key, 2), record: readKeyU48(key, 6), place: readKeyU32(key, 12) };
}

export function windowStatsKey(at: TimeWindowId): Key {
  return windowStatsPrefix + windowPart(at);
}

export function policyWindowsKeyRange(policyId: number): KeyRange {
  return prefixKeyRange(windowStatsPrefix + encodeKeyU32(policyId));
}

export function readWindowStatsKey(key: Key): TimeWindowId {
  return { policyId: readKeyU32(key, 2), startHour: readKeyU32(key, WINDOW_AT) - HOUR_BIAS };
}

export function headSealProgressKey(head: number): Key {
  return headSealProgressPrefix + encodeKeyU32(head);
}

export function dropMarkerKey(number: number): Key {
  return dropMarkerPrefix + encodeKeyU48(number);
}

export function blockDurationClassOf(distance: number): number {
  const span = spanLengths.findIndex((length) => distance <= length);
  assert(span >= 0, "A block lies in one window");
  return span;
}

/** Returns an offset beyond the points of this block, and of the earlier ones in its class. */
export function offsetBeyondBlock(key: Key): number {
  const { span, first } = readBlockKey(key);
  return first + (spanLengths[span] as number) + 1;
}

/** Returns the key prefix of all blocks of a window. */
export function windowBlocksPrefix(at: TimeWindowId): Key {
  return pointBlockPrefix + windowPart(at);
}

/** Returns a block's key, given the prefix from windowBlocksPrefix(). */
export function blockKeyInWindow(
  windowPrefixKey: Key,
  block: {
    readonly seriesId: number;
    readonly span: number;
    readonly first: number;
    readonly sequence: number;
  },
): Key {
  const { seriesId, span, first, sequence } = block;
  const high = Math.floor(first / U32);
  // Build the bytes in one call on this hot path, because V8 would have to flatten a concatenated
  // string later.
  const position = String.fromCharCode(
    seriesId >>> 24,
    (seriesId >>> 16) & 0xff,
    (seriesId >>> 8) & 0xff,
    seriesId & 0xff,
    span,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    (first >>> 24) & 0xff,
    (first >>> 16) & 0xff,
    (first >>> 8) & 0xff,
    first & 0xff,
    sequence >>> 24,
    (sequence >>> 16) & 0xff,
    (sequence >>> 8) & 0xff,
    sequence & 0xff,
  );
  return joinKey(windowPrefixKey, position);
}

/** Returns false for the key of a newest-point row, which has the same prefix as a block key. */
export function isBlockKey(key: Key): boolean {
  return key.length === BLOCK_KEY_BYTES;
}

export function readBlockKey(key: Key): BlockKeyFields {
  assert(key.length === BLOCK_KEY_BYTES, "A block's key has 26 bytes");
  return {
    policyId: readKeyU32(key, 2),
    startHour: readKeyU32(key, WINDOW_AT) - HOUR_BIAS,
    seriesId: readKeyU32(key, SERIES_AT),
    span: key.charCodeAt(SPAN_AT),
    first: key.charCodeAt(FIRST_AT) * U48 + readKeyU48(key, FIRST_AT + 1),
    sequence: readKeyU32(key, HEAD_AT),
  };
}

/** Returns the key range of a window's blocks and newest-point rows. */
export function windowRowsKeyRange(at: TimeWindowId): KeyRange {
  return prefixKeyRange(windowBlocksPrefix(at));
}

/** Returns the key range of a policy's blocks and newest-point rows. */
export function policyBlocksKeyRange(policyId: number): KeyRange {
  return prefixKeyRange(pointBlockPrefix + encodeKeyU32(policyId));
}

/** Returns the key range of a window's blocks, starting at the series `fromSeries`. */
export function windowBlocksKeyRange(at: TimeWindowId, fromSeries: number): KeyRange {
  const prefix = windowBlocksPrefix(at);
  // Series id 0 is reserved for the newest-point rows.
  return { start: prefix + encodeKeyU32(Math.max(1, fromSeries)), end: keyAfterPrefix(prefix) };
}

/**
 * Returns the key ranges that may contain blocks of a series with points between `from` and `to`.
 * There is one range for each class of block duration in the bit mask `spans`.
 */
export function blockKeyRangesForTimeRange(
  at: TimeWindowId & { readonly seriesId: number },
  range: { readonly from: number; readonly to: number; readonly spans: number },
): readonly KeyRange[] {
  const prefix = pointBlockPrefix + windowPart(at) + encodeKeyU32(at.seriesId);
  const { from, to, spans } = range;
  if (from <= 0 && to >= WINDOW_OFFSET_END_NS) return [prefixKeyRange(prefix)];
  const ranges: KeyRange[] = [];
  for (const [span, length] of spanLengths.entries()) {
    if ((spans & (1 << span)) === 0) continue;
    const start = prefix + encodeKeyU8(span);
    const end = Math.min(to + 1, WINDOW_OFFSET_END_NS);
    ranges.push({
      start: start + offsetPart(Math.max(0, from - length)),
      end: start + offsetPart(end),
    });
  }
  return ranges;
}

function windowPart(at: TimeWindowId): Key {
  return encodeKeyU32(at.policyId) + encodeKeyU32(at.startHour + HOUR_BIAS);
}

function offsetPart(offset: number): Key {
  return encodeKeyU8(Math.floor(offset / U48)) + encodeKeyU48(offset % U48);
}
