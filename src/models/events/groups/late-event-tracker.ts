/**
 * Finds the events in a group's queue that have fired after an event with a later due time. That
 * happens when an event is published while the scheduler is late. An ordered group looks ahead for
 * them, because its order would otherwise depend on how many events it has parked.
 */
import type { FiredSpan } from "../topics/due-span.ts";
import { EventOrderHeap, firingRank } from "./event-order-heap.ts";
import type { EventSortKey } from "./event-order-heap.ts";
import type { EventRangeList } from "./event-range-list.ts";

export class LateEventTracker {
  readonly #partition: number;
  readonly #queue: EventRangeList;
  /** The first event of each run of ascending due times. Dequeued events are dropped lazily. */
  readonly #late = new EventOrderHeap<EventSortKey & { readonly rank: number }>();
  #lastDue = 0;

  constructor(partition: number, queue: EventRangeList) {
    this.#partition = partition;
    this.#queue = queue;
  }

  reset(): void {
    this.#late.retain(() => false);
    this.#lastDue = 0;
  }

  /** Must be called for each span that is appended to the queue. */
  appended({ due, offset, sequence }: FiredSpan): void {
    if (due < this.#lastDue) {
      this.#dropDequeued();
      this.#late.push({ due, partition: this.#partition, offset, rank: firingRank(sequence) });
    }
    this.#lastDue = due;
  }

  /** Returns the earliest late event behind the front of the queue. */
  earliest(): EventSortKey | undefined {
    this.#dropDequeued();
    return this.#late.first;
  }

  #dropDequeued(): void {
    const late = this.#late;
    const front = firingRank(this.#queue.firstQueued()?.sequence ?? Number.POSITIVE_INFINITY);
    while (late.first !== undefined && late.first.rank <= front) late.removeFirst();
  }
}
