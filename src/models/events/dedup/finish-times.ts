/**
 * Records when events were finished, because an id is remembered for the topic's `dedupTtlMs` from
 * that time.
 *
 * Most events are finished soon after they are due, and a row for each would slow down every
 * acknowledgement. So nothing is stored for an event that is finished within the *grace period*
 * after its due time; it counts as finished at the end of that period. Later finish times are
 * stored, in one row for 16 consecutive offsets:
 *
 *   0   6 × 16   shard time at which a group last finished the event, little-endian; 0: none
 *
 * In a partition without groups, no event is ever finished. If private subscriptions consume the
 * partition, its ids must still expire, so one row holds the due time that they have reached (u48).
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { DueSpan } from "../topics/due-span.ts";
import type { Partition } from "../topics/partition.ts";
import {
  consumedWatermarkKey,
  eventFinishTimesPrefix,
  prefixUpperBound,
  eventOffsetFromKeySuffix,
} from "../topics/rows.ts";

export const DEDUP_GRACE_MS_MAX = 600_000;
export const FINISH_TIMES_PER_ROW = 16;
const TIME_BYTES = 6;
/** An upper bound of the space that the key of a row written by this file takes in a log record. */
const KEY_BYTES = 32;
/** The maximum number of rows that one operation checks for expired times. */
const OPERATION_ROWS = 1024;

/** Returns the grace period: how much longer than `dedupTtlMs` an id may be remembered. */
export function dedupGraceMs({ topic }: Partition): number {
  return Math.min(Math.floor(topic.settings.dedupTtlMs / 100), DEDUP_GRACE_MS_MAX);
}

/** Records that a group has acknowledged these events or made them dead letters. */
export function recordFinishTime(
  tx: Transaction,
  { partition, ephemeral }: { readonly partition: Partition; readonly ephemeral: boolean },
  { due, offset, count }: DueSpan,
): void {
  if (partition.topic.settings.dedupTtlMs === 0) return;
  if (ephemeral) return recordConsumed(tx, partition, due);
  if (tx.now <= due + dedupGraceMs(partition)) return;
  for (let at = offset; at < offset + count;) {
    const key = rowKey(partition, at);
    const row = Buffer.alloc(FINISH_TIMES_PER_ROW * TIME_BYTES);
    row.set(tx.get(key) ?? []);
    do row.writeUIntLE(tx.now, (at % FINISH_TIMES_PER_ROW) * TIME_BYTES, TIME_BYTES);
    while (++at < offset + count && at % FINISH_TIMES_PER_ROW !== 0);
    putWithReserve(tx, key, row);
  }
  partition.onChanged();
}

/** Returns the latest stored finish time of the events in [offset, end), or 0 if there is none. */
export function lastFinishTime(
  view: ReadView,
  partition: Partition,
  { offset, end }: { readonly offset: number; readonly end: number },
): number {
  let last = 0;
  for (const [key, row] of view.range(rowKey(partition, offset), keyAt(partition, end))) {
    const first = eventOffsetFromKeySuffix(key);
    const from = Math.max(0, offset - first);
    last = Math.max(last, ...timesOf(row).slice(from, end - first));
  }
  return last;
}

/** Returns the offsets in [offset, end) whose stored finish time is later than `time`. */
export function offsetsFinishedAfter(
  view: ReadView,
  partition: Partition,
  { offset, end, time }: { readonly offset: number; readonly end: number; readonly time: number },
): number[] {
  const offsets: number[] = [];
  for (const [key, row] of view.range(rowKey(partition, offset), keyAt(partition, end))) {
    const first = eventOffsetFromKeySuffix(key);
    for (const [k, finishedAt] of timesOf(row).entries()) {
      const at = first + k;
      if (finishedAt > Math.max(time, 0) && at >= offset && at < end) offsets.push(at);
    }
  }
  return offsets;
}

/**
 * Returns the due time up to which subscriptions without a named group have consumed the partition,
 * or 0.
 */
export function readConsumedDueTime(view: ReadView, { topic, number }: Partition): number {
  const value = view.get(consumedWatermarkKey(topic.id, number));
  return value === undefined ? 0 : (timesOf(value)[0] as number);
}

export interface FinishTimeExpiryResult {
  /** The offset to continue from, or undefined if all rows were examined. */
  readonly next: number | undefined;
  /** Whether any of the examined rows was kept. */
  readonly hasKept: boolean;
}

/**
 * Examines a batch of rows starting at offset `from`, and deletes each row that has no finish time
 * later than `until`.
 */
export function expireFinishTimes(
  tx: Transaction,
  partition: Partition,
  { from, until }: { readonly from: number; readonly until: number },
): FinishTimeExpiryResult {
  const end = prefixUpperBound(eventFinishTimesPrefix(partition.topic.id, partition.number));
  const rows = [...tx.range(keyAt(partition, from), end, { limit: OPERATION_ROWS })];
  const expired = rows.filter(([, row]) => Math.max(...timesOf(row)) <= until);
  for (const [key] of expired) tx.delete(key);
  const last = rows[OPERATION_ROWS - 1];
  const next =
    last === undefined ? undefined : eventOffsetFromKeySuffix(last[0]) + FINISH_TIMES_PER_ROW;
  return { next, hasKept: expired.length < rows.length };
}

function recordConsumed(tx: Transaction, partition: Partition, due: number): void {
  for (const { ephemeral } of partition.positions) if (!ephemeral) return;
  if (due <= readConsumedDueTime(tx, partition)) return;
  // Store the due time plus dedupGraceMs(). Events due within that margin then need no write, so
  // the row is rewritten only once per such period.
  const value = Buffer.alloc(TIME_BYTES);
  value.writeUIntLE(due + dedupGraceMs(partition), 0, TIME_BYTES);
  putWithReserve(tx, consumedWatermarkKey(partition.topic.id, partition.number), value);
}

/** Writes a row using the disk reserve, because acknowledgements must succeed on a full disk. */
function putWithReserve(tx: Transaction, key: Key, value: Buffer): void {
  tx.put(key, value);
  tx.useReserve(KEY_BYTES + value.length);
}

/** Returns the key of the row that holds the finish time of this offset. */
function rowKey(partition: Partition, offset: number): Key {
  return keyAt(partition, offset - (offset % FINISH_TIMES_PER_ROW));
}

function keyAt({ topic, number }: Partition, offset: number): Key {
  return eventFinishTimesPrefix(topic.id, number) + encodeKeyU48(offset);
}

function timesOf(row: Uint8Array): number[] {
  const bytes = Buffer.from(row.buffer, row.byteOffset, row.length);
  const times: number[] = [];
  for (let at = 0; at < bytes.length; at += TIME_BYTES) {
    times.push(bytes.readUIntLE(at, TIME_BYTES));
  }
  return times;
}
