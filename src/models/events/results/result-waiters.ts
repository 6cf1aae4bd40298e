/**
 * Tracks the callers that wait for an event to change. They are indexed by offset, so that an
 * acknowledgement need not read its event. Wake-ups may be spurious, so a waiter must read the
 * state again.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Partition } from "../topics/partition.ts";

export class ResultWaiterRegistry {
  readonly #waiting = new Map<Partition, Map<number, Set<() => void>>>();

  /** Adds a waiter, and returns a function that removes it. */
  add({ partition, offset }: EventLocation, wake: () => void): () => void {
    const byOffset = this.#waiting.get(partition) ?? new Map<number, Set<() => void>>();
    const waiters = byOffset.get(offset) ?? new Set();
    this.#waiting.set(partition, byOffset.set(offset, waiters.add(wake)));
    return () => {
      if (!waiters.delete(wake) || waiters.size > 0) return;
      byOffset.delete(offset);
      if (byOffset.size === 0) this.#waiting.delete(partition);
    };
  }

  has(partition: Partition): boolean {
    return this.#waiting.has(partition);
  }

  /** Wakes the event's waiters if the operation succeeds. */
  changed(tx: Transaction, { partition, offset }: EventLocation): void {
    const waiters = this.#waiting.get(partition)?.get(offset);
    if (waiters !== undefined) tx.onApplied(() => waiters.forEach((wake) => wake()));
  }

  /** Wakes the waiters of these topics, after a change that may have ended any of their events. */
  wakeTopics(topics: Iterable<{ readonly id: number }>): void {
    const ids = new Set(Array.from(topics, ({ id }) => id));
    for (const partition of this.#waiting.keys())
      if (ids.has(partition.topic.id)) this.#wake(partition);
  }

  /** Wakes all waiters, after a rollback or on close. */
  wakeAll(): void {
    for (const partition of this.#waiting.keys()) this.#wake(partition);
  }

  #wake(partition: Partition): void {
    for (const waiters of this.#waiting.get(partition)?.values() ?? [])
      waiters.forEach((wake) => wake());
  }
}
