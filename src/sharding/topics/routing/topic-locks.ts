/**
 * Defines the lock names under which prepared transactions lock events (locks/row-locks.ts).
 * Transactions wait for each other only if they use the same event id. Other calls wait for every
 * transaction that is prepared on their topic, because their clients may already have seen its
 * effects on another shard. A cancel or reschedule waits before each of its operations, because a
 * transaction may have been prepared since the previous one.
 */
import { encodeKeyText, encodeKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { eventsPrefix } from "../../../models/events/topics/rows.ts";
import type { ReadWriteSet } from "../../../shard/retry-priorities.ts";
import { readWriteSetsConflict } from "../../locks/row-locks.ts";
import type { QueuedRowLock, RowLockTable } from "../../locks/row-locks.ts";
import { DocumentReadWriteSet } from "../../locks/document-read-write-set.ts";

export function topicLockRange(topicId: number): readonly [start: Key, end: Key] {
  return [eventsPrefix + encodeKeyU32(topicId), eventsPrefix + encodeKeyU32(topicId + 1)];
}

export function eventLockName(topicId: number, id: string): Key {
  return eventsPrefix + encodeKeyU32(topicId) + encodeKeyText(id.toWellFormed());
}

/**
 * Returns the name of the lock that reserves a topic's next event offsets. It lies outside of
 * topicLockRange(), whose locks do not stop publishes, because it must also block those by
 * schedules and by calls that have already begun.
 */
export function offsetsLockName(topicId: number): Key {
  return `${eventsPrefix}\xff${encodeKeyU32(topicId)}`;
}

export function locksTopic(footprints: readonly ReadWriteSet[], topicId: number): boolean {
  const topic = readWriteSetOf([topicId]);
  return footprints.some((each) => readWriteSetsConflict(each, topic));
}

export class TopicLocks {
  readonly #held: RowLockTable;
  #waiting = 0;

  constructor(held: RowLockTable) {
    this.#held = held;
  }

  /**
   * Whether calls can run immediately, because no transaction has locked anything and no earlier
   * call is waiting.
   */
  get isIdle(): boolean {
    return this.#waiting === 0 && this.#held.isIdle;
  }

  isFree(topicId: number): boolean {
    if (this.#held.isIdle) return true;
    const footprint = readWriteSetOf([topicId]);
    return this.#held.isFree(footprint) && !this.#held.isClaimed(footprint);
  }

  /** Unlike isFree(), this also sees the locks while a prepared transaction is being finished. */
  isLocked(topicId: number): boolean {
    if (this.#held.isIdle) return false;
    const held = this.#held;
    return locksTopic(held.footprints, topicId) || held.isClaimed(readWriteSetOf([topicId]));
  }

  /**
   * Throws RowsLockedError if a transaction has reserved the topic's next offsets. Operations that
   * publish call this.
   */
  requireOffsets(topicId: number): void {
    if (this.#held.isEmpty) return;
    const footprint = new DocumentReadWriteSet();
    footprint.reads.put(offsetsLockName(topicId));
    this.#held.require(footprint);
  }

  /** Throws RowsLockedError if a prepared transaction has locked an event of the topic. */
  requireFree(topicId: number): void {
    if (!this.#held.isEmpty) this.#held.require(readWriteSetOf([topicId]));
  }

  /**
   * Calls `begin` when no transaction has locks on the topics. Calls on the same topic begin in
   * their order of arrival. `onWait` is called at once if the call has to wait.
   */
  whenFree<T>(
    topicIds: readonly number[],
    begin: () => T,
    onWait?: (result: Promise<T>) => void,
  ): Promise<T> {
    const claim = this.#held.claim(readWriteSetOf(topicIds));
    const result = this.#whenGranted(claim, begin);
    if (claim.granted !== undefined) onWait?.(result);
    return result;
  }

  /** Works like whenFree(), but no transaction can lock the topic until `work` has ended. */
  async whileFree<T>(topicId: number, work: () => Promise<T>): Promise<T> {
    const { granted, release } = this.#held.claim(readWriteSetOf([topicId]));
    return this.#whenGranted({ granted, release: () => {} }, work).finally(release);
  }

  async #whenGranted<T>(
    { granted, release }: Omit<QueuedRowLock, "footprint">,
    begin: () => T,
  ): Promise<T> {
    this.#waiting++;
    try {
      await granted;
      return begin();
    } finally {
      this.#waiting--;
      release();
    }
  }
}

function readWriteSetOf(topicIds: readonly number[]): DocumentReadWriteSet {
  const footprint = new DocumentReadWriteSet();
  for (const id of new Set(topicIds)) footprint.reads.deleteRange(...topicLockRange(id));
  return footprint;
}
