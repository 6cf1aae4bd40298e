/**
 * Assembles a delivery from the events that wait in a group's partitions.
 *
 * A retry is delivered alone, because in a batch an event that always fails would repeatedly fail
 * the other events too. An event that was parked is also delivered alone.
 *
 * An event whose key is at its limit is parked: it moves to a separate row, so that the events
 * after it can be delivered.
 */
import { must } from "../../../base/assert.ts";
import type { Shard } from "../../../shard/shard.ts";
import { eventSortsBefore } from "./event-order-heap.ts";
import type { GroupPartition } from "./group-partition.ts";
import type { DeliveryContent, DequeuedRetry, DequeuedEventRange } from "./group.ts";
import type { GroupDeliveryLimiter } from "./limiter.ts";
import type { EventsToPark, ToPark } from "./park.ts";
import type { WaitingParkedEvent } from "./parked-queue.ts";
import { readRetryRow } from "./retry-queue.ts";
import type { RetryRowRef } from "./retry-queue.ts";
import type { GroupEventRange } from "./event-range-list.ts";
import type { LocatedEventBytes } from "../messages/stored-event.ts";

/** A delivery of several events has at most this many bytes. */
const DELIVERY_BYTES = 512 * 1024;
/**
 * A delivery takes no more events once it has skipped this many that no longer exist. A range of
 * cancelled events counts as one.
 */
const SKIPPED_EVENTS_MAX = 1000;
/**
 * The limits on the events that are set aside (parked) at once because their keys are at their
 * limits. One operation copies them all into separate rows.
 */
export const PARK_BATCH_EVENTS_MAX = 1000;
export const PARK_BATCH_BYTES_MAX = 4 * 1024 * 1024;

/**
 * The events that were taken out of the queues: to be delivered, or to be set aside (parked)
 * because their keys are at their limits.
 */
export interface EventsToDeliverOrPark extends DeliveryContent {
  readonly parked: EventsToPark;
  readonly isEmpty: boolean;
  readonly hasParked: boolean;
}

export class DeliveryBatchBuilder implements EventsToDeliverOrPark {
  readonly events: LocatedEventBytes[] = [];
  readonly spans: DequeuedEventRange[] = [];
  readonly retries: DequeuedRetry[] = [];
  readonly keys: (string | undefined)[] | undefined;
  attempt = 1;
  /** The events to set aside in separate rows, because their keys are at their limits. */
  readonly parked: {
    readonly spans: ToPark<DequeuedEventRange>[];
    readonly retries: ToPark<DequeuedRetry>[];
  } = {
    spans: [],
    retries: [],
  };
  readonly #shard: Shard;
  readonly #countMax: number;
  readonly #limiter: GroupDeliveryLimiter | undefined;
  #bytes = 0;
  #parkedBytes = 0;
  #skipped = 0;
  #isFull = false;

  constructor(shard: Shard, countMax: number, limiter: GroupDeliveryLimiter | undefined) {
    this.#shard = shard;
    this.#countMax = countMax;
    this.#limiter = limiter;
    this.keys = limiter === undefined ? undefined : [];
  }

  get hasCapacity(): boolean {
    return this.events.length < this.#countMax && !this.#isFull;
  }

  get isEmpty(): boolean {
    return this.spans.length === 0 && this.retries.length === 0;
  }

  get hasParked(): boolean {
    return this.parked.spans.length + this.parked.retries.length > 0;
  }

  /** Takes the partition's next retry, if nothing was taken yet. */
  addRetry(at: GroupPartition): void {
    while (this.isEmpty && this.#canPark) {
      const retry = at.retries.take();
      if (retry === undefined) return;
      this.#addAlone(at, retry);
    }
  }

  /**
   * If the delivery is still empty, adds an event that was set aside (parked) and whose key is
   * below its limit again. `first` chooses the key, and the event is that key's earliest in `peers`,
   * which must include `first`.
   */
  addParked(first: GroupPartition, peers: readonly GroupPartition[]): void {
    const limiter = this.#limiter;
    if (limiter === undefined) return;
    while (this.isEmpty && this.#canPark) {
      const key = first.parked.nextKey(limiter);
      if (key === undefined) return;
      const earliest = this.#earliestParked(peers, key);
      if (earliest === undefined) return;
      const { at, event } = earliest;
      if (followsQueued(at, event)) {
        // A requeued event precedes the one that was set aside (parked), so deliver it first. Take
        // only that one, because the other queued events come after the parked event.
        const span = must(at.take(1));
        this.#addRange(at, span);
        this.#isFull = true;
        return;
      }
      this.#addAlone(at, at.parked.takeRow(event.row));
    }
  }

  /** Takes queued events in due-time order. On a tie, the partition that is listed first wins. */
  addSpans(groupPartitions: readonly GroupPartition[]): void {
    while (this.hasCapacity && this.#canPark) {
      const at = earliestOf(groupPartitions);
      if (at === undefined || at.isDelayed) return;
      const cancelled = at.takeCancelled(this.#shard.tip);
      if (cancelled !== undefined) {
        const passedOver = at.passOver(cancelled.count);
        this.spans.push({ at, span: cancelled, isCancelled: true, passedOver });
        this.#countSkipped();
        continue;
      }
      const wanted = this.#countMax - this.events.length;
      const span = at.take(this.#limiter?.mayPark === true ? 1 : wanted);
      if (span === undefined) return;
      this.#addRange(at, span);
    }
  }

  #earliestParked(groupPartitions: readonly GroupPartition[], key: string) {
    let earliest;
    for (const at of groupPartitions) {
      const event = at.parked.first(this.#shard.tip, key);
      if (event === undefined) continue;
      if (earliest === undefined || eventSortsBefore(event, earliest.event))
        earliest = { at, event };
    }
    return earliest;
  }

  get #canPark(): boolean {
    const { spans, retries } = this.parked;
    return (
      spans.length + retries.length < PARK_BATCH_EVENTS_MAX &&
      this.#parkedBytes < PARK_BATCH_BYTES_MAX
    );
  }

  #addAlone(at: GroupPartition, retry: RetryRowRef): void {
    const failed = readRetryRow(this.#shard.tip, retry);
    if (failed === undefined) {
      // The retry row was deleted, so there is nothing to deliver.
      retry.owner.settled(retry);
      return;
    }
    const { event: bytes, createdAt, failures } = failed;
    const key = this.#parkingKeyOf(bytes);
    if (key !== undefined) {
      this.parked.retries.push({ at, retry, key });
      return;
    }
    this.attempt = failures + 1;
    this.retries.push({ at, retry });
    const partition = at.partition.number;
    this.#add({ bytes, partition, offset: retry.offset, createdAt });
    this.#isFull = true;
  }

  #addRange(at: GroupPartition, span: GroupEventRange): void {
    const taken = { at, span, passedOver: 0 };
    if (this.#addEvents(taken)) this.spans.push(taken);
  }

  /**
   * Adds a range of queued events and requeues any that do not fit. Returns false if no part of the
   * range belongs to the delivery.
   */
  #addEvents(taken: DequeuedEventRange & { passedOver: number }): boolean {
    const { at, span } = taken;
    for (let k = 0; k < span.count; k++) {
      const offset = span.offset + k;
      // Read the newest state, so that an event is not delivered while its cancellation is being
      // stored.
      const block = at.block(this.#shard.tip, offset);
      // Skip an event that no longer exists. It stays in the event range (`span`), and is marked as
      // finished with it.
      if (block === undefined || at.isPassedOver(block, offset)) {
        taken.passedOver += at.passOver();
        this.#countSkipped();
        continue;
      }
      const bytes = block.event(offset - block.firstOffset);
      const isTooLarge = this.events.length > 0 && this.#bytes + bytes.length > DELIVERY_BYTES;
      // If a delivery limited to one event has already taken cancelled events from the queue, leave
      // this event for the next delivery. Together they would count as a batch, which has no lease
      // and whose id does not survive a restart.
      const followsCancelled = this.#countMax === 1 && this.spans.length > 0;
      if (isTooLarge || followsCancelled) {
        this.#isFull = true;
        at.shorten(span, k);
        return k > 0;
      }
      const key = this.#parkingKeyOf(bytes);
      if (key !== undefined) {
        this.parked.spans.push({ at, span, key });
        return false;
      }
      this.#add({ bytes, partition: at.partition.number, offset, createdAt: block.createdAt });
    }
    return true;
  }

  #countSkipped(): void {
    if (++this.#skipped >= SKIPPED_EVENTS_MAX) this.#isFull = true;
  }

  #parkingKeyOf(event: Uint8Array): string | undefined {
    const limiter = this.#limiter;
    if (limiter?.mayPark !== true) return undefined;
    const key = limiter.parkingKeyOf(event);
    if (key !== undefined) this.#parkedBytes += event.length;
    return key;
  }

  #add(event: LocatedEventBytes): void {
    this.events.push(event);
    this.#bytes += event.bytes.length;
    if (this.#limiter === undefined) return;
    const key = this.#limiter.keyOf(event.bytes);
    this.#limiter.begin(key, event);
    this.keys?.push(key);
  }
}

function earliestOf(groupPartitions: readonly GroupPartition[]): GroupPartition | undefined {
  let earliest: GroupPartition | undefined;
  let dueMin = Number.POSITIVE_INFINITY;
  for (const at of groupPartitions) {
    const due = at.nextDue;
    if (due >= dueMin) continue;
    earliest = at;
    dueMin = due;
  }
  return earliest;
}

/** Returns whether the queue has an event that precedes a parked one. That happens after a requeue. */
function followsQueued(at: GroupPartition, parked: WaitingParkedEvent): boolean {
  return (at.nextDue - parked.due || at.nextOffset - parked.offset) <= 0;
}
