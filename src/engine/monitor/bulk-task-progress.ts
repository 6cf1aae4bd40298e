/**
 * Stores a bulk task's progress on the topic's shard; the task's own row is on the meta shard.
 * Progress is written in the transaction that changes the events, so a lost response loses no
 * counts.
 */
import { encodeKeyU32 } from "../../base/key.ts";
import {
  bulkTaskProgressPrefix,
  encodeJsonRowValue,
  prefixUpperBound,
  decodeJsonRowValue,
} from "../../models/events/topics/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { BulkTaskRow } from "./bulk-task.ts";

/** The maximum number of progress rows per topic. A row is only needed if a response was lost. */
const ROWS_MAX = 128;

type Progress = Pick<BulkTaskRow, "scanned" | "matched" | "sample" | "createdAt">;

export function storeTaskProgress(tx: Transaction, task: BulkTaskRow): void {
  const { topicId = 0, id, scanned, matched, sample, createdAt } = task;
  const prefix = bulkTaskProgressPrefix + encodeKeyU32(topicId);
  const value = encodeJsonRowValue({ scanned, matched, sample, createdAt } satisfies Progress);
  if (tx.get(prefix + encodeKeyU32(id)) === undefined) {
    const rows = [...tx.range(prefix, prefixUpperBound(prefix))];
    for (const [key] of rows.slice(0, -ROWS_MAX)) tx.delete(key);
  }
  tx.put(prefix + encodeKeyU32(id), value);
  tx.useReserve(value.length + 32);
}

/**
 * Returns the task with the locally stored counts, if they are newer. The cursor need not advance,
 * because changed events no longer match.
 */
export function withStoredProgress(view: ReadView, task: BulkTaskRow): BulkTaskRow {
  const row = view.get(
    bulkTaskProgressPrefix + encodeKeyU32(task.topicId ?? 0) + encodeKeyU32(task.id),
  );
  const stored = row && decodeJsonRowValue<Progress>(row);
  const isAhead = stored?.createdAt === task.createdAt && stored.matched > task.matched;
  return isAhead ? { ...task, ...stored } : task;
}
