/**
 * Reads and writes the due index, which lists pending events by due time. Each row is a span: a
 * range of consecutive offsets with one due time. An event is pending if and only if a span of this
 * index contains it.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import type { Partition } from "./partition.ts";
import { offsetFromDueIndexKey, timeFromDueIndexKey } from "./rows.ts";
import type { DueSpan } from "./due-span.ts";

/** A scratch buffer for the value of an index row: its number of events. */
const countBytes = Buffer.alloc(4);

export function dueSpanKey(partition: Partition, due: number, offset: number): Key {
  return partition.duesPrefix + encodeKeyU48(due) + encodeKeyU48(offset);
}

/** Adds a range of events with one due time to the index of pending events. */
export function putDueSpan(tx: Transaction, partition: Partition, span: DueSpan): void {
  const key = writeDueSpanRow(tx, partition, span);
  partition.dueTally?.changed(tx, { key, item: span }, 1);
}

/** Writes only the row, and returns its key. The caller must discard the partition's `dueTally`. */
export function writeDueSpanRow(
  rows: Pick<Transaction, "put">,
  partition: Partition,
  span: DueSpan,
): Key {
  countBytes.writeUInt32LE(span.count, 0);
  const key = dueSpanKey(partition, span.due, span.offset);
  rows.put(key, countBytes);
  return key;
}

export function deleteDueSpan(tx: Transaction, partition: Partition, span: DueSpan): void {
  const key = dueSpanKey(partition, span.due, span.offset);
  tx.delete(key);
  partition.dueTally?.changed(tx, { key, item: span }, -1);
}

/**
 * Deletes the given event ranges, which must be the earliest in the index. The deleted key range
 * always begins at the start of the index, so that successive deletions overlap and the memtable
 * can merge them.
 */
export function deleteEarliestDueSpans(
  tx: Transaction,
  partition: Partition,
  spans: readonly DueSpan[],
): void {
  const keyOf = ({ due, offset }: DueSpan): Key => dueSpanKey(partition, due, offset);
  tx.deleteRange(partition.duesPrefix, `${keyOf(spans.at(-1) as DueSpan)}\x00`);
  const { dueTally } = partition;
  if (dueTally === undefined) return;
  for (const span of spans) dueTally.changed(tx, { key: keyOf(span), item: span }, -1);
}

/** Decodes a row of the due index. */
export function decodeDueSpan([key, value]: Row): DueSpan {
  const count = Buffer.from(value.buffer, value.byteOffset, 4).readUInt32LE(0);
  return { due: timeFromDueIndexKey(key), offset: offsetFromDueIndexKey(key), count };
}

/**
 * Returns the due index entry that contains the event, or undefined if it is not pending with this
 * due time.
 */
export function findDueSpan(
  view: ReadView,
  partition: Partition,
  event: { readonly due: number; readonly offset: number },
): DueSpan | undefined {
  const { due, offset } = event;
  const start = dueSpanKey(partition, due, 0);
  const end = dueSpanKey(partition, due, offset + 1);
  for (const row of view.range(start, end, { reverse: true, limit: 1 })) {
    const span = decodeDueSpan(row);
    return offset < span.offset + span.count ? span : undefined;
  }
  return undefined;
}

/** Works like findDueSpan() with a single read, but finds only the first event of an entry. */
export function findDueSpanStartingAt(
  view: ReadView,
  partition: Partition,
  { due, offset }: { readonly due: number; readonly offset: number },
): DueSpan | undefined {
  const key = dueSpanKey(partition, due, offset);
  const value = view.get(key);
  return value && decodeDueSpan([key, value]);
}
