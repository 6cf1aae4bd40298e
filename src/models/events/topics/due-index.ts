/**
 * The due index: the spans that wait for their time, in the order of their due times. An event is
 * pending if and only if a span here holds it.
 */
import type { Key } from "../../../base/key.ts";
import { keyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import type { Partition } from "./partition.ts";
import { dueKeyOffset, dueKeyTime } from "./rows.ts";
import type { DueSpan } from "./due-span.ts";

/** Writes the value of a due span's row. */
const countBytes = Buffer.alloc(4);

export function dueSpanKey(partition: Partition, due: number, offset: number): Key {
  return partition.duesPrefix + keyU48(due) + keyU48(offset);
}

/** Writes the row of a due span. */
export function putDueSpan(tx: Transaction, partition: Partition, span: DueSpan): void {
  countBytes.writeUInt32LE(span.count, 0);
  const key = dueSpanKey(partition, span.due, span.offset);
  tx.put(key, countBytes);
  partition.dueTally?.changed(tx, { key, item: span }, 1);
}

export function deleteDueSpan(tx: Transaction, partition: Partition, span: DueSpan): void {
  const key = dueSpanKey(partition, span.due, span.offset);
  tx.delete(key);
  partition.dueTally?.changed(tx, { key, item: span }, -1);
}

/**
 * Deletes these spans, which are the first ones. From the start of the index: such deletions melt
 * into one in the memtable.
 */
export function deleteFirstSpans(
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

/** The span of a row of the index. */
export function dueSpanOf([key, value]: Row): DueSpan {
  const count = Buffer.from(value.buffer, value.byteOffset, 4).readUInt32LE(0);
  return { due: dueKeyTime(key), offset: dueKeyOffset(key), count };
}

/** The span that holds the event; undefined when it is not pending with this due time. */
export function findDueSpan(
  view: ReadView,
  partition: Partition,
  event: { readonly due: number; readonly offset: number },
): DueSpan | undefined {
  const { due, offset } = event;
  const start = dueSpanKey(partition, due, 0);
  const end = dueSpanKey(partition, due, offset + 1);
  for (const row of view.range(start, end, { reverse: true, limit: 1 })) {
    const span = dueSpanOf(row);
    return offset < span.offset + span.count ? span : undefined;
  }
  return undefined;
}
