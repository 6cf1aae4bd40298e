/**
 * Deletes the topics of a purged namespace in several operations.
 *
 * The children in a deleted topic count as cancelled, which would let a join or a parent run in a
 * topic that is still there. So a row marks the namespace until its last topic is deleted, and the
 * outbox drops the messages that start work in a marked namespace.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import { batchRowKeys } from "./batch-rows.ts";

/** Deleting a topic with batches or runs also reads a page of its children. */
const LINKED_TOPIC_COST = 3;
const markRow = encodeJsonRowValue(true);

export interface TopicPurge {
  readonly namespaceId: number;
  /** The number of topics that the operation may still delete. */
  readonly budget: { topics: number };
}

/** Deletes as many topics as the budget allows, and returns whether none is left. */
export function purgeTopics(tx: Transaction, catalog: TopicCatalog, purge: TopicPurge): boolean {
  const { namespaceId, budget } = purge;
  const mark = batchRowKeys.purge(namespaceId);
  for (const { ref, jobs } of catalog.topicsIn(namespaceId)) {
    if (budget.topics <= 0) return false;
    const isLinked = jobs.hasBatches === true || jobs.hasRunRows === true;
    budget.topics -= isLinked ? LINKED_TOPIC_COST : 1;
    if (tx.get(mark) === undefined) {
      tx.put(mark, markRow);
      tx.useReserve(mark.length + markRow.length);
    }
    catalog.remove(tx, ref);
  }
  if (tx.get(mark) !== undefined) tx.delete(mark);
  return true;
}

export function areTopicsBeingPurged(view: ReadView, namespaceId: number): boolean {
  return view.get(batchRowKeys.purge(namespaceId)) !== undefined;
}
