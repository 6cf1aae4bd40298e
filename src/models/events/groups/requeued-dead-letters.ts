/**
 * A seek can queue an event again and keeps its dead letter. These functions prevent the two from
 * becoming separate jobs. Workflows are left out: a failed run ignores its queued event, and only
 * its dead letter can continue it.
 */
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../run-data/run-types.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import { findFiredSpan, findFiredSpanNear } from "../topics/fired-search.ts";
import type { FiredEventLocation, GroupEventState } from "../topics/group-partition-state.ts";
import { findStoredEvent, RecentBlocks } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { deadLetterKey, readDeadLetterKey } from "../topics/rows.ts";
import { deleteDeadLetter } from "./dead-index.ts";
import type { LocatedDeadLetter } from "./dead-index.ts";
import type { Group } from "./group.ts";
import type { GroupPartition } from "./group-partition.ts";
import { decodeFailedEvent } from "./retry.ts";

/** It serves one operation. Its dead letters come in offset order, so they share most reads. */
export class RequeuedLetterFinder {
  readonly #blocks = new RecentBlocks();
  readonly #lastSpans = new Map<Partition, FiredSpan>();

  /** Whether the group will deliver the dead letter's event anyway, or is delivering it. */
  isRequeued(tx: Transaction, group: Group, letter: LocatedDeadLetter): boolean {
    const { offset } = letter;
    const at = group.partitions.get(letter.partition);
    if (at === undefined || !mayHaveRequeuedLetters(group) || at.lag === 0) return false;
    const block = this.#blocks.find(tx, at.partition, offset);
    // The search for an event that retention has removed would read the whole fired log.
    const isStored = block?.isGone(offset - block.firstOffset) === false;
    const span = isStored ? this.#findSpan(tx, at.partition, letter) : undefined;
    return isUnfinishedState(at.whereIs(tx, { span, offset }));
  }

  #findSpan(tx: Transaction, partition: Partition, { offset, failed }: LocatedDeadLetter) {
    const near = this.#lastSpans.get(partition);
    const span =
      (near && findFiredSpanNear(tx, partition, { near, offset })) ??
      findFiredSpan(tx, partition, { due: failed.due, offset });
    if (span !== undefined) this.#lastSpans.set(partition, span);
    return span;
  }
}

/** Deletes the dead letters of events that have succeeded. */
export function deleteDeadLettersOfAcknowledged(
  tx: Transaction,
  group: Group,
  {
    at,
    offset,
    count,
  }: { readonly at: GroupPartition; readonly offset: number; readonly count: number },
): void {
  if (!mayHaveRequeuedLetters(group)) return;
  const partition = at.partition.number;
  const keyAt = (each: number) => deadLetterKey(at.topicId, group.id, { partition, offset: each });
  for (const [key, row] of Array.from(tx.range(keyAt(offset), keyAt(offset + count)))) {
    const letter = { ...readDeadLetterKey(key), failed: decodeFailedEvent(row) };
    // A range may include events that were removed, and so were not delivered.
    if (findStoredEvent(tx, at.partition, letter.offset)) deleteDeadLetter(tx, group, letter);
  }
}

/**
 * Deletes the group's dead letters of requeued events that are about to be cancelled or rescheduled.
 * A redrive would otherwise run a cancelled job, or add a second copy of a rescheduled one.
 */
export function* deleteDeadLettersOfChanged(
  tx: Transaction,
  group: Group,
  { partition, events }: { partition: number; events: readonly FiredEventLocation[] },
): Steps<void> {
  const at = group.partitions.get(partition);
  if (at === undefined || !mayHaveRequeuedLetters(group)) return;
  yield* forEachInSteps(events, (event) => {
    const location = { partition, offset: event.offset };
    const row = tx.get(deadLetterKey(at.topicId, group.id, location));
    if (row !== undefined && isUnfinishedState(at.whereIs(tx, event)))
      deleteDeadLetter(tx, group, { ...location, failed: decodeFailedEvent(row) });
    return row?.length ?? 0;
  });
}

function isUnfinishedState(state: GroupEventState): boolean {
  return state === "ready" || state === "out" || state === "retrying";
}

function mayHaveRequeuedLetters({ moves, deadLetters, topic }: Group): boolean {
  return moves > 0 && deadLetters > 0 && !topic.name.startsWith(WORKFLOW_TOPIC_PREFIX);
}
