/**
 * Parks events whose key is at its limit. Each event is copied into a separate row, and the group's
 * position moves past it.
 */
import type { ClusterCapabilities } from "../../../base/capabilities.ts";
import type { Key } from "../../../base/key.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { firingRank, STARTED_RANK } from "./event-order-heap.ts";
import type { GroupPartition } from "./group-partition.ts";
import type { Group, DequeuedRetry, DequeuedEventRange } from "./group.ts";
import { encodeGroupPosition } from "../topics/position.ts";
import { readRetryRow } from "./retry-queue.ts";
import type { FailedEvent } from "./retry.ts";
import { encodeFailedEvent } from "./retry.ts";

/**
 * The events that were taken out of the queues to be set aside (parked) until their keys are below
 * their limits.
 */
export interface EventsToPark {
  readonly spans: readonly ToPark<DequeuedEventRange>[];
  readonly retries: readonly ToPark<DequeuedRetry>[];
}

/** `key` is the key to park under. Default: the event's own. */
export type ToPark<T> = T & { readonly key?: string | undefined };

/**
 * Moves the events into separate rows, where they wait for their per-key limits, in one operation.
 * If the write fails, requeues them and throws.
 */
export function parkEvents(
  { shard, capabilities }: { readonly shard: Shard; readonly capabilities: ClusterCapabilities },
  group: Group,
  { spans, retries }: EventsToPark,
): void {
  // If an earlier release became the leader, its rows would sort before all rows with a due time.
  const isByDueTime = capabilities.supports("parkedByDueTime");
  const touched = new Set(spans.map(({ at }) => at));
  try {
    shard.run((tx) => {
      for (const { at, span, key } of spans) {
        for (let offset = span.offset; offset < span.offset + span.count; offset++) {
          const block = at.block(shard.tip, offset);
          if (block === undefined || at.isPassedOver(block, offset)) continue;
          const event = block.event(offset - block.firstOffset);
          const { createdAt } = block;
          const { due } = span;
          const rank = firingRank(span.sequence + offset - span.offset);
          const waiting = { due, rank, createdAt, failures: 0, error: "", deadAt: 0, event };
          parkOne(tx, group, { at, offset, waiting, key, isByDueTime });
        }
        at.markSettled(tx, span);
      }
      for (const { at, retry, key } of retries) {
        const waiting = readRetryRow(tx, retry);
        if (waiting === undefined) continue;
        tx.delete(retry.key);
        tx.onApplied(() => retry.owner.settled(retry));
        const rank = retry.owner === at.parked ? waiting.rank : STARTED_RANK;
        const { offset } = retry;
        parkOne(tx, group, { at, offset, waiting: { ...waiting, rank }, key, isByDueTime });
      }
      for (const at of touched) {
        if (!at.ephemeral) tx.put(at.key, encodeGroupPosition(at.position()));
      }
    });
  } catch (error) {
    for (const { at, span } of spans) at.giveBack(span);
    for (const { retry } of retries.toReversed()) retry.owner.giveBack(retry);
    throw error;
  }
  for (const at of touched) at.advance();
}

function parkOne(
  tx: Transaction,
  group: Group,
  event: ToPark<{
    readonly at: GroupPartition;
    readonly offset: number;
    readonly waiting: FailedEvent;
    readonly isByDueTime: boolean;
  }>,
): void {
  const { at, offset, waiting } = event;
  const key = group.limiter?.keyOf(waiting.event) ?? "";
  const due = event.isByDueTime ? waiting.due : undefined;
  const row: Key = at.parked.rowKey(event.key ?? key, due, offset);
  tx.put(row, encodeFailedEvent(waiting));
  tx.onApplied(() => {
    at.parked.added(row);
    group.limiter?.recheckKey(key);
  });
}
