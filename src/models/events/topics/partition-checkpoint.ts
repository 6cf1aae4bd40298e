/**
 * Restores a partition's counters after a restart, from a checkpoint row and from the rows written
 * after it.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { EventBlock } from "./block.ts";
import { firedRowEndSequence } from "./fired-log.ts";
import type { CancelledEventCount } from "./group-partition-state.ts";
import type { Partition } from "./partition.ts";
import {
  firstOffsetFromBlockKey,
  timeFromDueIndexKey,
  encodeJsonRowValue,
  partitionRowKey,
  decodeJsonRowValue,
} from "./rows.ts";

/**
 * A checkpoint of a partition's counters, written by every operation that cancels or removes
 * events. Publishing and firing write none: a restart recovers their effects from the blocks at
 * offset `counted` and above, and from the log of fired events.
 */
interface PartitionRow {
  readonly counted: number;
  readonly fired: number;
  readonly cancelled: number;
  readonly cancelledFired?: number;
  readonly bytes: number;
  /**
   * A cancel stores these counts here and not in the groups' positions, because a prepared
   * transaction would lock those rows against acknowledgements.
   */
  readonly groups?: CancelledEventCounts;
}

/** The counts by group id. */
export type CancelledEventCounts = Readonly<Record<number, CancelledEventCount>>;

/** An upper bound of the size of an entry in `PartitionRow.groups`. */
const GROUP_ENTRY_BYTES = 80;

const noCheckpoint: PartitionRow = { counted: 0, fired: 0, cancelled: 0, bytes: 0 };

/** Restores the partition's counters from the stored rows. */
export function restorePartitionCounters(view: ReadView, partition: Partition): void {
  const { topic, number } = partition;
  const value = view.get(partitionRowKey(topic.id, number));
  const row = value === undefined ? noCheckpoint : decodeJsonRowValue<PartitionRow>(value);
  partition.nextOffset = row.counted;
  partition.nextSequence = row.fired;
  partition.cancelled = row.cancelled;
  partition.cancelledInFiredLog = row.cancelledFired ?? 0;
  partition.bytes = row.bytes;
  partition.dueTally = undefined;
  const { blocksPrefix, blocksEnd, firedPrefix, firedEnd } = partition;
  for (const [key, block] of view.range(blocksPrefix + encodeKeyU48(row.counted), blocksEnd)) {
    partition.nextOffset = new EventBlock(block, firstOffsetFromBlockKey(key)).endOffset;
    partition.bytes += block.length;
  }
  for (const fired of view.range(firedPrefix, firedEnd, { reverse: true, limit: 1 })) {
    partition.nextSequence = firedRowEndSequence(fired);
  }
  partition.durableSequence = partition.nextSequence;
  partition.appliedOffset = partition.nextOffset;
  partition.nextDue = Number.POSITIVE_INFINITY;
  for (const [key] of view.range(partition.duesPrefix, partition.duesEnd, { limit: 1 })) {
    partition.nextDue = timeFromDueIndexKey(key);
  }
}

/** Returns the offset after the last stored event, according to the rows of `view`. */
export function readPartitionEndOffset(view: ReadView, partition: Partition): number {
  const { topic, number, blocksPrefix, blocksEnd } = partition;
  const value = view.get(partitionRowKey(topic.id, number));
  const counted = value === undefined ? 0 : decodeJsonRowValue<PartitionRow>(value).counted;
  for (const [key, row] of view.range(blocksPrefix, blocksEnd, { reverse: true, limit: 1 })) {
    return Math.max(counted, new EventBlock(row, firstOffsetFromBlockKey(key)).endOffset);
  }
  return counted;
}

export function readCancelledEventCounts(
  view: ReadView,
  partition: Partition,
): CancelledEventCounts {
  const value = view.get(partitionRowKey(partition.topic.id, partition.number));
  return (value === undefined ? undefined : decodeJsonRowValue<PartitionRow>(value).groups) ?? {};
}

/** Changes `partition.cancelledInFiredLog`. A checkpoint must follow. */
export function countCancelledInFiredLog(
  tx: Transaction,
  partition: Partition,
  change: number,
): void {
  const before = partition.cancelledInFiredLog;
  const after = Math.max(0, before + change);
  if (after === before) return;
  const apply = (): void => void (partition.cancelledInFiredLog = after);
  apply();
  tx.onUndone(() => (partition.cancelledInFiredLog = before), apply);
}

/** Writes a checkpoint. Call it after the operation has made all its changes to the counters. */
export function putPartitionCheckpoint(tx: Transaction, partition: Partition): void {
  const counts: [number, CancelledEventCount][] = [];
  for (const { groupId, cancelledCount } of partition.positions) {
    if (cancelledCount !== undefined) counts.push([groupId, cancelledCount]);
  }
  // The counts must not make a full disk refuse a cancel.
  const cancelledFired = partition.cancelledInFiredLog;
  const entries = counts.length + Math.min(cancelledFired, 1);
  if (entries > 0) tx.useReserve(entries * GROUP_ENTRY_BYTES);
  const row: PartitionRow = {
    counted: partition.nextOffset,
    fired: partition.nextSequence,
    cancelled: partition.cancelled,
    ...(cancelledFired > 0 ? { cancelledFired } : {}),
    bytes: partition.bytes,
    ...(counts.length > 0 ? { groups: Object.fromEntries(counts) } : {}),
  };
  tx.put(partitionRowKey(partition.topic.id, partition.number), encodeJsonRowValue(row));
}
