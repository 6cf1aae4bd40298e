/**
 * Selects the next delivery of an ordered group: the earliest single event that may start.
 *
 * The queues of all partitions are merged by due time, regardless of their priorities and of which
 * partitions the member consumes, because any of them may hold an earlier event of a key. An event
 * that cannot start is parked, which adds it to its key's queue (key-order.ts).
 */
import { must } from "../../../base/assert.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { LocatedEventBytes } from "../messages/stored-event.ts";
import { PARK_BATCH_BYTES_MAX, PARK_BATCH_EVENTS_MAX } from "./delivery-batch-builder.ts";
import type { EventsToDeliverOrPark } from "./delivery-batch-builder.ts";
import type { GroupPartition } from "./group-partition.ts";
import type { DequeuedRetry, DequeuedEventRange } from "./group.ts";
import type { PerKeyEventOrderIndex } from "./key-order.ts";
import { eventSortsBefore, firingRank, STARTED_RANK } from "./event-order-heap.ts";
import type { EventSortKey } from "./event-order-heap.ts";
import { readRetryRow } from "./retry-queue.ts";
import type { FailedEvent } from "./retry.ts";

export interface OrderedDeliveryBuilderOptions {
  readonly shard: Shard;
  readonly order: PerKeyEventOrderIndex;
  /** `all` lists the group's partitions, and `own` the partitions that the member consumes. */
  readonly all: readonly GroupPartition[];
  readonly own: readonly GroupPartition[];
  /** The current wall-clock time. */
  readonly now: number;
}

interface Queued extends EventSortKey {
  readonly at: GroupPartition;
}

export class OrderedDeliveryBuilder implements EventsToDeliverOrPark {
  readonly events: LocatedEventBytes[] = [];
  readonly spans: DequeuedEventRange[] = [];
  readonly retries: DequeuedRetry[] = [];
  readonly keys: (string | undefined)[] = [];
  readonly parked: { spans: DequeuedEventRange[]; retries: DequeuedRetry[] } = {
    spans: [],
    retries: [],
  };
  attempt = 1;
  /** The partition to wait for, because it may have earlier events that are not queued yet. */
  awaited: GroupPartition | undefined;
  readonly #sources: OrderedDeliveryBuilderOptions;
  /**
   * The keys of the events that this builder chose to set aside (park). Their rows are not written
   * yet, so `PerKeyEventOrderIndex` does not know about them.
   */
  readonly #parkedKeys = new Set<string | undefined>();
  #parkedBytes = 0;

  constructor(sources: OrderedDeliveryBuilderOptions) {
    this.#sources = sources;
  }

  get isEmpty(): boolean {
    return this.spans.length + this.retries.length === 0;
  }

  get hasParked(): boolean {
    return this.#parkedKeys.size > 0;
  }

  fill(): void {
    const { all, own, now } = this.#sources;
    for (const at of own) this.#addRetries(at);
    const parked = this.#nextParked();
    while (this.#hasCapacity) {
      if (parked !== undefined && !this.#mayFollowQueued(parked.event)) {
        if (this.hasParked || !this.isEmpty) return;
        const retry = parked.at.parked.takeRow(parked.event.row);
        const failed = must(readRetryRow(this.#sources.shard.tip, retry), "Parked event has a row");
        this.#addRow({ at: parked.at, retry }, failed);
        return;
      }
      if (parked === undefined && !own.some((at) => at.hasWork)) return;
      const queued = this.#nextQueued();
      if (queued?.at.isDelayed === true) return;
      this.awaited = all.find((at) => at.mayStillQueue(Math.min(queued?.due ?? now, now)));
      if (queued === undefined || this.awaited !== undefined || !this.#addQueued(queued)) return;
    }
  }

  get #hasCapacity(): boolean {
    const taken = this.spans.length + this.parked.spans.length + this.parked.retries.length;
    return (
      this.events.length === 0 &&
      taken < PARK_BATCH_EVENTS_MAX &&
      this.#parkedBytes < PARK_BATCH_BYTES_MAX
    );
  }

  #nextParked() {
    let next;
    for (const at of this.#sources.own) {
      const event = this.#sources.order.nextParked(at);
      if (event === undefined) continue;
      if (next === undefined || eventSortsBefore(event, next.event)) next = { at, event };
    }
    return next;
  }

  #nextQueued(): Queued | undefined {
    let next: Queued | undefined;
    for (const at of this.#sources.all) {
      const due = at.nextDue;
      if (due === Number.POSITIVE_INFINITY) continue;
      const rank = firingRank(at.nextSequence);
      const queued = { at, due, partition: at.partition.number, offset: at.nextOffset, rank };
      if (next === undefined || eventSortsBefore(queued, next)) next = queued;
    }
    return next;
  }

  /**
   * Returns whether an earlier event of the same key may be queued, for example after a restart.
   */
  #mayFollowQueued(event: EventSortKey): boolean {
    if (this.#sources.all.some((at) => at.hasQueuedGap || at.isBehind)) return true;
    const queued = this.#nextQueued();
    return queued !== undefined && (eventSortsBefore(queued, event) || this.#followsLate(event));
  }

  /** Returns whether an earlier event has fired late, and is hidden behind the front of a queue. */
  #followsLate(event: EventSortKey): boolean {
    // Reaching it takes parked rows, which a full disk refuses, and the group must be able to drain.
    if (this.#sources.shard.cause !== undefined) return false;
    return this.#sources.all.some((at) => {
      const late = at.earliestLate();
      return late !== undefined && eventSortsBefore(late, event);
    });
  }

  #addRetries(at: GroupPartition): void {
    while (this.#hasCapacity) {
      const retry = at.retries.take();
      if (retry === undefined) return;
      const failed = readRetryRow(this.#sources.shard.tip, retry);
      if (failed === undefined) {
        retry.owner.settled(retry);
        continue;
      }
      const partition = at.partition.number;
      const event = { due: failed.due, partition, offset: retry.offset, rank: STARTED_RANK };
      const key = this.#sources.order.limiter.keyOf(failed.event);
      if (this.#admits(key, event) && !this.#mayFollowQueued(event)) {
        this.#addRow({ at, retry }, failed);
      } else {
        this.parked.retries.push({ at, retry });
        this.#countParked(key, failed.event);
      }
    }
  }

  /**
   * Adds a queued event to the delivery, sets it aside (parks it) if it cannot start, or skips it
   * if it was removed. Returns false if the event must stay in its queue.
   */
  #addQueued(queued: Queued): boolean {
    const { shard, order, own } = this.#sources;
    const { at, partition, offset } = queued;
    const cancelled = at.takeCancelled(shard.tip);
    if (cancelled !== undefined) {
      const passedOver = at.passOver(cancelled.count);
      this.spans.push({ at, span: cancelled, isCancelled: true, passedOver });
      return true;
    }
    const block = at.block(shard.tip, offset);
    if (block === undefined || at.isPassedOver(block, offset)) {
      this.spans.push({ at, span: must(at.take(1)), passedOver: at.passOver() });
      return true;
    }
    // If the delivery has already taken cancelled events from the queue, leave this event queued.
    // Together they would count as a batch, which gets no lease, and an ordered event needs one.
    if (!this.isEmpty) return false;
    const bytes = block.event(offset - block.firstOffset);
    const key = order.limiter.keyOf(bytes);
    const mayOvertake = key !== undefined && this.#followsLate(queued);
    const taken = { at, span: must(at.take(1)) };
    if (own.includes(at) && !mayOvertake && this.#admits(key, queued)) {
      this.spans.push(taken);
      this.#begin({ bytes, partition, offset, createdAt: block.createdAt }, key);
    } else {
      this.parked.spans.push(taken);
      this.#countParked(key, bytes);
    }
    return true;
  }

  #admits(key: string | undefined, event: EventSortKey): boolean {
    if (key === undefined) return true;
    return !this.#parkedKeys.has(key) && this.#sources.order.admits(key, event);
  }

  #countParked(key: string | undefined, event: Uint8Array): void {
    this.#parkedKeys.add(key);
    this.#parkedBytes += event.length;
  }

  #addRow(taken: DequeuedRetry, { event: bytes, createdAt, failures }: FailedEvent): void {
    this.attempt = failures + 1;
    this.retries.push(taken);
    const location = { partition: taken.at.partition.number, offset: taken.retry.offset };
    this.#begin({ bytes, ...location, createdAt }, this.#sources.order.limiter.keyOf(bytes));
  }

  #begin(event: LocatedEventBytes, key: string | undefined): void {
    this.events.push(event);
    this.keys.push(key);
    this.#sources.order.limiter.begin(key, event);
  }
}
