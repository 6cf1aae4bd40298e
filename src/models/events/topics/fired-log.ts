/**
 * Reads and writes a partition's fired log, which lists events in the order in which they fired.
 * One row holds the spans that fired together:
 *
 *   0   6   firing time, in shard time (Unix ms)
 *   6   6   0 if each event's schedule time is its span's due time. Otherwise the smallest schedule
 *           time: an event that is published after its schedule time is due when it is published
 *   12  4   number of events in the row
 *   16  16  per span: due time u48, first offset u48, count u32
 *
 * All numbers are little-endian. The key holds the sequence number of the row's first event.
 * Sequence numbers have no gaps.
 */
import { assert } from "../../../base/assert.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import type { Partition } from "./partition.ts";
import { sequenceFromFiredLogKey } from "./rows.ts";
import type { DueSpan, FiredSpan } from "./due-span.ts";

const SPANS_AT = 16;
const SPAN_BYTES = 16;

/**
 * Appends ranges of events to the log of fired events as one row, and returns them with their
 * sequence numbers. If any event was scheduled for a time that had already passed, pass the
 * earliest such time as `scheduledFrom`.
 */
export function appendFiredLog(
  tx: Transaction,
  partition: Partition,
  { spans, scheduledFrom = 0 }: { readonly spans: readonly DueSpan[]; scheduledFrom?: number },
): FiredSpan[] {
  const first = partition.nextSequence;
  const row = tx.reserve(
    partition.firedPrefix + encodeKeyU48(first),
    SPANS_AT + SPAN_BYTES * spans.length,
  );
  const fired: FiredSpan[] = [];
  let sequence = first;
  let at = SPANS_AT;
  for (const { due, offset, count } of spans) {
    row.writeUIntLE(due, at, 6);
    row.writeUIntLE(offset, at + 6, 6);
    row.writeUInt32LE(count, at + 12);
    at += SPAN_BYTES;
    fired.push({ sequence, due, offset, count });
    sequence += count;
  }
  row.writeUIntLE(tx.now, 0, 6);
  row.writeUIntLE(scheduledFrom, 6, 6);
  row.writeUInt32LE(sequence - first, 12);
  partition.grow(tx, { sequences: sequence - first });
  return fired;
}

/**
 * Removes events from the start of a log row. It keeps the last `keep` event ranges, without the
 * first `skip` events of the first one. Deletes the row if `keep` is 0.
 */
export function trimFiredRow(
  tx: Transaction,
  partition: Partition,
  cut: FiredRowTrimOptions,
): void {
  const [key, value] = cut.row;
  tx.delete(key);
  const rest = cut.keep === 0 ? [] : decodeFiredRowSpans(cut.row).slice(-cut.keep);
  const [first] = rest;
  if (first === undefined) return;
  const size = SPANS_AT + SPAN_BYTES * rest.length;
  const { skip = 0 } = cut;
  assert(skip < first.count, "A span must keep an event");
  const into = tx.reserve(partition.firedPrefix + encodeKeyU48(first.sequence + skip), size);
  into.set(value.subarray(0, SPANS_AT));
  into.writeUInt32LE(firedRowEndSequence(cut.row) - first.sequence - skip, 12);
  into.set(value.subarray(value.length - SPAN_BYTES * rest.length), SPANS_AT);
  into.writeUIntLE(first.offset + skip, SPANS_AT + 6, 6);
  into.writeUInt32LE(first.count - skip, SPANS_AT + 12);
}

export interface FiredRowTrimOptions {
  readonly row: Row;
  readonly keep: number;
  readonly skip?: number;
}

/** Returns the sequence number after the row's last event. */
export function firedRowEndSequence([key, value]: Row): number {
  return sequenceFromFiredLogKey(key) + asBuffer(value).readUInt32LE(12);
}

/**
 * Returns the first sequence number in the fired log, or the next to be assigned if it is empty.
 */
export function firstFiredSequence(view: ReadView, partition: Partition): number {
  for (const [key] of view.range(partition.firedPrefix, partition.firedEnd, { limit: 1 })) {
    return sequenceFromFiredLogKey(key);
  }
  return partition.nextSequence;
}

/** Returns the time at which the row's events fired. */
export function firedRowTime([, value]: Row): number {
  return asBuffer(value).readUIntLE(0, 6);
}

/**
 * Returns the earliest schedule time of the row's events if any was published after its schedule
 * time, and 0 if all schedule times equal the stored due times.
 */
export function firedRowMinScheduleTime([, value]: Row): number {
  return asBuffer(value).readUIntLE(6, 6);
}

/** Returns the due time and offset of the row's first event. */
export function firedRowFirstEvent([, value]: Row): Pick<DueSpan, "due" | "offset"> {
  const bytes = asBuffer(value);
  return { due: bytes.readUIntLE(SPANS_AT, 6), offset: bytes.readUIntLE(SPANS_AT + 6, 6) };
}

/** Returns the event range in this log row that contains the offset `wanted`, if there is one. */
export function findSpanInFiredRow([key, value]: Row, wanted: number): FiredSpan | undefined {
  const bytes = asBuffer(value);
  let sequence = sequenceFromFiredLogKey(key);
  for (let at = SPANS_AT; at < bytes.length; at += SPAN_BYTES) {
    const count = bytes.readUInt32LE(at + 12);
    const offset = bytes.readUIntLE(at + 6, 6);
    if (wanted >= offset && wanted < offset + count) {
      return { sequence, due: bytes.readUIntLE(at, 6), offset, count };
    }
    sequence += count;
  }
  return undefined;
}

/** Decodes the event ranges in one row of the log of fired events. */
export function decodeFiredRowSpans([key, value]: Row): FiredSpan[] {
  const bytes = asBuffer(value);
  const spans: FiredSpan[] = [];
  let sequence = sequenceFromFiredLogKey(key);
  for (let at = SPANS_AT; at < bytes.length; at += SPAN_BYTES) {
    const count = bytes.readUInt32LE(at + 12);
    const due = bytes.readUIntLE(at, 6);
    spans.push({ sequence, due, offset: bytes.readUIntLE(at + 6, 6), count });
    sequence += count;
  }
  return spans;
}

/**
 * Returns the ranges of fired events with sequence numbers in [from, to). It reads whole rows, and
 * stops once it has at least `eventsMax` events.
 */
export function readFiredLog(
  view: ReadView,
  partition: Partition,
  range: { readonly from: number; readonly to: number; readonly eventsMax: number },
): FiredSpan[] {
  const spans: FiredSpan[] = [];
  let events = 0;
  for (const row of view.range(
    firedRowKeyForSequence(view, partition, range.from),
    partition.firedEnd,
  )) {
    if (sequenceFromFiredLogKey(row[0]) >= range.to || events >= range.eventsMax) break;
    for (const span of decodeFiredRowSpans(row)) {
      const cut = cutSpan(span, range.from, range.to);
      if (cut === undefined) continue;
      spans.push(cut);
      events += cut.count;
    }
  }
  return spans;
}

/**
 * Returns the key of the row that contains `sequence`, or the key at which such a row would start.
 */
export function firedRowKeyForSequence(
  view: ReadView,
  partition: Partition,
  sequence: number,
): string {
  const key = partition.firedPrefix + encodeKeyU48(sequence);
  const upTo = partition.firedPrefix + encodeKeyU48(sequence + 1);
  for (const row of view.range(partition.firedPrefix, upTo, { reverse: true, limit: 1 })) {
    if (firedRowEndSequence(row) > sequence) return row[0];
  }
  return key;
}

/**
 * Trims an event range to the sequence numbers in [from, to). Returns undefined if no event
 * remains.
 */
function cutSpan(span: FiredSpan, from: number, to: number): FiredSpan | undefined {
  const skip = Math.max(0, from - span.sequence);
  const count = Math.min(span.count, to - span.sequence) - skip;
  if (count <= 0) return undefined;
  if (skip === 0 && count === span.count) return span;
  return { sequence: span.sequence + skip, due: span.due, offset: span.offset + skip, count };
}

function asBuffer(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes)) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
