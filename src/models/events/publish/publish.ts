/**
 * Publishes a list of events. Each affected partition gets one block, and spans in its due index or
 * fired log.
 *
 * This is the hot path of the system. It works in passes over the list's typed arrays: resolve
 * topics and look up ids, assign offsets, then write each partition's block directly into the open
 * record. Nothing is allocated per event.
 */
import { assert } from "../../../base/assert.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { BlockEventRange, EventBlockInput } from "../topics/block.ts";
import { encodedBlockBytes, groupByDueTime, writeBlock } from "../topics/block.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { primaryDedupHash, secondaryDedupHash } from "../dedup/dedup-hash.ts";
import type { DedupIndex } from "../dedup/dedup.ts";
import { putDueSpan } from "../topics/due-index.ts";
import { eventErrorNumber } from "../messages/event-error.ts";
import type { EventList } from "../messages/event-list.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import { appendFiredLog } from "../topics/fired-log.ts";
import {
  wasEventStoredBefore,
  isIdInDedupWindow,
  eventCompletionStateOf,
} from "../dedup/known-id.ts";
import type { EventCreationOrder, LocatedEvent } from "../dedup/known-id.ts";
import { RecentBlocks, storedEventIn } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { readScheduleTime } from "../messages/schedule-time.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { Topic } from "../topics/topic.ts";

/** The callbacks that connect the publisher to the rest of the events model. */
export interface PublishHooks {
  /** Returns the wall-clock time in Unix milliseconds. */
  wallNow(): number;
  /** Called first. It may publish other events. */
  beforePublish?(tx: Transaction, list: EventList, namespaceId: number): void;
  /** Called before events are added to the topic. It may throw to undo the operation. */
  onPublishing?(topic: Topic): void;
  /**
   * Called when the operation that added events to the partition is applied, before it is durable.
   */
  onPublished(partition: Partition, got: { events: number; bytes: number }): void;
  /** Called after events that are not due yet were stored. The earliest is due at `dueMin`. */
  onScheduled(partition: Partition, dueMin: number): void;
  /** Called when events that fired immediately have become durable. */
  onFired(partition: Partition, spans: readonly FiredSpan[]): void;
  /** Called when a publish is durable, so never for an operation that is undone or lost. */
  onDurable(stored: number, duplicates: number): void;
}

/**
 * How to treat an event whose id is already known. "refuse" drops it as a duplicate. "allow" stores
 * it, but later duplicate checks still see only the original. "replace" stores it, and later
 * duplicate checks see this event too. "moved" does the same without looking up the id, for an
 * event whose original the operation has just removed.
 */
export type DuplicateIdPolicy = "refuse" | "allow" | "replace" | "moved";

export interface PublisherOptions {
  /** The namespace of the events' topics. */
  readonly namespaceId: number;
  /** How to treat known ids. The default is "refuse". */
  readonly knownIds?: DuplicateIdPolicy;
  /** A fixed partition, for republished events that must stay in their partition. */
  readonly partition?: number;
  /** Whether events without a partition key must be delivered in the order of publishing. */
  readonly keepsOrder?: boolean;
  /** Whether the events are copies of rescheduled events, which do not count as published again. */
  readonly isRescheduled?: boolean;
}

/** The outcome for each event of a list; refilled by every publish. */
export class PublishOutcome {
  count = 0;
  published = 0;
  duplicates = 0;
  errors = 0;
  /** The number of stored events that are not due yet, and the size of all stored events. */
  pending = 0;
  bytes = 0;
  firstOffset = -1;
  lastOffset = -1;
  /** The partition and offset of each event. A duplicate gets the location of the original. */
  partition = new Uint16Array(128);
  offset = new Float64Array(128);
  duplicate = new Uint8Array(128);
  /** For each duplicate, the current schedule time of the original event. */
  storedAt = new Float64Array(128);

  reset(count: number): void {
    if (count > this.partition.length) {
      const size = 2 ** Math.ceil(Math.log2(count));
      this.partition = new Uint16Array(size);
      this.offset = new Float64Array(size);
      this.duplicate = new Uint8Array(size);
      this.storedAt = new Float64Array(size);
    }
    this.count = count;
    this.published = this.duplicates = this.errors = this.pending = this.bytes = 0;
    this.firstOffset = this.lastOffset = -1;
  }

  /** Reports an event that was stored, and is due at `at`, as a duplicate. */
  markDuplicate(item: number, at: number): void {
    this.duplicate[item] = 1;
    this.storedAt[item] = at;
    this.published--;
    this.duplicates++;
  }
}

/** V8 creates typed arrays of up to 64 bytes much faster, and a list may have a partition for each event. */
const BATCH_EVENTS_MIN = 8;

/** The events of a list that go to one partition, in order, as indexes into the list. */
class PartitionBatch implements EventBlockInput {
  partition!: Partition;
  bytes!: Buffer;
  createdAt = 0;
  count = 0;
  eventBytes = 0;
  sameDue = true;
  /** The number of events that are already due, and their earliest schedule time. */
  dueNow = 0;
  atMin = Number.POSITIVE_INFINITY;
  /** The earliest due time of the events that are not due yet. */
  dueMin = Number.POSITIVE_INFINITY;
  #list!: EventList;
  #items = new Int32Array(BATCH_EVENTS_MIN);
  #dues = new Float64Array(BATCH_EVENTS_MIN);
  #isDue = new Uint8Array(BATCH_EVENTS_MIN);

  begin(partition: Partition, list: EventList, createdAt: number): void {
    this.partition = partition;
    this.#list = list;
    this.bytes = list.bytes;
    this.createdAt = createdAt;
    this.count = 0;
    this.eventBytes = 0;
    this.sameDue = true;
    this.dueNow = 0;
    this.atMin = Number.POSITIVE_INFINITY;
    this.dueMin = Number.POSITIVE_INFINITY;
  }

  add(item: number, due: number, isDue: boolean): void {
    if (this.count === this.#items.length) this.#grow();
    if (this.count > 0 && due !== this.#dues[0]) this.sameDue = false;
    if (isDue) {
      const at = this.#list.at[item] as number;
      if (at < this.atMin) this.atMin = at;
      this.dueNow++;
    } else if (due < this.dueMin) this.dueMin = due;
    this.#isDue[this.count] = isDue ? 1 : 0;
    this.#items[this.count] = item;
    this.#dues[this.count++] = due;
    this.eventBytes += (this.#list.end[item] as number) - (this.#list.start[item] as number);
  }

  /** Returns the index in the EventList of this partition's k-th new event. */
  item(k: number): number {
    return this.#items[k] as number;
  }

  start(k: number): number {
    return this.#list.start[this.#items[k] as number] as number;
  }

  end(k: number): number {
    return this.#list.end[this.#items[k] as number] as number;
  }

  due(k: number): number {
    return this.#dues[k] as number;
  }

  /** Returns the ranges of events that are already due or, if `isDue` is false, of the others. */
  spans(isDue: boolean): BlockEventRange[] {
    const flag = isDue ? 1 : 0;
    return groupByDueTime(this.count, (k) =>
      this.#isDue[k] === flag ? (this.#dues[k] as number) : -1,
    );
  }

  #grow(): void {
    const items = new Int32Array(this.#items.length * 2);
    items.set(this.#items);
    this.#items = items;
    const dues = new Float64Array(this.#dues.length * 2);
    dues.set(this.#dues);
    this.#dues = dues;
    const isDue = new Uint8Array(this.#isDue.length * 2);
    isDue.set(this.#isDue);
    this.#isDue = isDue;
  }
}

export class Publisher {
  readonly outcome = new PublishOutcome();
  readonly #catalog: TopicCatalog;
  readonly #dedup: DedupIndex;
  /** The events of the current list, grouped by partition. */
  readonly #partitionBatches = new Map<Partition, PartitionBatch>();
  readonly #spareBatches: PartitionBatch[] = [];
  readonly #hooks: PublishHooks;
  #wallNow = 0;
  /** The blocks that the duplicate checks of the current publish have read. */
  #blocks: RecentBlocks | undefined;
  /** The partition that all events of the current publish must use, if the caller fixed one. */
  #fixedPartition: number | undefined;
  #keepsOrder = false;
  /**
   * An event with the same id that the last duplicate check found, but whose deduplication window
   * has ended.
   */
  #expired: LocatedEvent | undefined;

  constructor(catalog: TopicCatalog, dedup: DedupIndex, hooks: PublishHooks) {
    this.#catalog = catalog;
    this.#dedup = dedup;
    this.#hooks = hooks;
  }

  /**
   * Stores the events that are valid and not duplicates. The outcome stays valid until the next
   * publish. In-memory offsets and counters are restored if the operation is undone.
   */
  publish(tx: Transaction, list: EventList, how: PublisherOptions): PublishOutcome {
    this.#hooks.beforePublish?.(tx, list, how.namespaceId);
    const { outcome } = this;
    outcome.reset(list.count);
    this.#fixedPartition = how.partition;
    this.#keepsOrder = how.keepsOrder === true;
    // Cap the time at `tx.now`, which is recorded as the firing time, because the clock advances
    // during an operation. Otherwise an event could be logged as fired before its due time, and
    // searches of that log, which start at the due time, would miss it.
    this.#wallNow = Math.min(this.#hooks.wallNow(), tx.now);
    try {
      this.#assign(tx, list, how);
      for (const share of this.#partitionBatches.values()) this.#store(tx, share);
    } finally {
      for (const share of this.#partitionBatches.values()) this.#spareBatches.push(share);
      this.#partitionBatches.clear();
      this.#blocks = undefined;
    }
    const { published, duplicates } = outcome;
    if (how.isRescheduled !== true && published + duplicates > 0)
      tx.onDurable(() => this.#hooks.onDurable(published, duplicates));
    return outcome;
  }

  /** The first pass: resolves topics, skips invalid events and duplicates, and assigns offsets. */
  #assign(
    tx: Transaction,
    list: EventList,
    { namespaceId, knownIds = "refuse" }: PublisherOptions,
  ): void {
    const { outcome } = this;
    let topic: Topic | undefined;
    let topicItem = -1;
    // A transaction that is only being prepared is a trial run. When it is undone, its ids must be
    // removed from the in-memory dedup index again.
    const isTrial = tx.atFinish !== undefined;
    for (let i = 0; i < list.count; i++) {
      outcome.duplicate[i] = 0;
      if (list.error[i] !== eventErrorNumber.none) {
        outcome.errors++;
        continue;
      }
      if (topic === undefined || !sameTopic(list, topicItem, i)) {
        topic = this.#catalog.ensure(tx, topicRef(namespaceId, topicName(list, i)));
        topicItem = i;
        this.#hooks.onPublishing?.(topic);
      }
      const hash1 = primaryDedupHash(topic.id, list.hash1[i] as number);
      const hash2 = secondaryDedupHash(topic.id, list.hash2[i] as number);
      if (
        knownIds !== "moved" &&
        this.#isDuplicate(tx, list, { i, topic, hash1, hash2, knownIds })
      ) {
        if (knownIds === "refuse") {
          outcome.duplicate[i] = 1;
          outcome.duplicates++;
          continue;
        }
        this.#assignOffset(tx, list, i, topic);
        if (knownIds === "allow") {
          // Add an index entry that duplicate checks ignore, so that later duplicates still get the
          // original event's location.
          const partition = outcome.partition[i] as number;
          const offset = outcome.offset[i] as number;
          this.#dedup.addRepeat([hash1, hash2], tx, { partition, offset });
          if (isTrial) this.#unindexLater(tx, i, [hash1, hash2]);
          continue;
        }
      } else this.#assignOffset(tx, list, i, topic);
      this.#dedup.add(hash1, hash2, outcome.partition[i] as number, outcome.offset[i] as number);
      if (isTrial) this.#unindexLater(tx, i, [hash1, hash2]);
    }
  }

  #unindexLater(tx: Transaction, i: number, hashes: readonly [number, number]): void {
    const location = [
      this.outcome.partition[i] as number,
      this.outcome.offset[i] as number,
    ] as const;
    tx.onUndone(() => this.#dedup.remove(...hashes, ...location));
  }

  // oxlint-disable-next-line max-params -- called for every event: an object would be garbage
  #assignOffset(tx: Transaction, list: EventList, i: number, topic: Topic): void {
    const { outcome } = this;
    const priority = list.priority[i] as number;
    const first = priority === 0 ? 0 : this.#catalog.ensurePriority(tx, topic, priority);
    const { partitions } = topic.settings;
    // If a consumer group or the caller needs ordered delivery, put all events without a partition
    // key in one partition, because only offsets record their order within a millisecond. Use the
    // last partition, so that they sort after events that were spread over all partitions before
    // ordering was enabled.
    const isOrdered = topic.hasOrderedGroup || this.#keepsOrder;
    const usesLastPartition = isOrdered && list.hasPartitionKey[i] === 0;
    const placement = usesLastPartition ? partitions - 1 : (list.placement[i] as number);
    const number = this.#fixedPartition ?? first + (placement % partitions);
    const partition = topic.partition(number);
    if (topic.isKeyless && placement !== list.hash1[i]) this.#catalog.setKeyed(tx, topic);
    let share = this.#partitionBatches.get(partition);
    if (share === undefined) {
      share = this.#spareBatches.pop() ?? new PartitionBatch();
      share.begin(partition, list, tx.now);
      this.#partitionBatches.set(partition, share);
    }
    const at = list.at[i] as number;
    outcome.partition[i] = number;
    outcome.offset[i] = partition.nextOffset + share.count;
    // Use the wall clock to decide whether the event fires now. `tx.now` never goes back, so after
    // the clock was set back it would fire events early.
    if (at <= this.#wallNow) share.add(i, Math.max(at, tx.now), true);
    else share.add(i, at, false);
  }

  /** Returns whether the id is known, and if so writes the original's location to the outcome. */
  #isDuplicate(
    tx: Transaction,
    list: EventList,
    event: { i: number; topic: Topic; hash1: number; hash2: number; knownIds: DuplicateIdPolicy },
  ): boolean {
    const { i, topic, hash1, hash2, knownIds } = event;
    const { outcome } = this;
    this.#expired = undefined;
    let oldest: EventCreationOrder | undefined;
    this.#dedup.candidates(hash1, hash2, tx, (number, offset) => {
      const partition = topic.partitionAt(number);
      if (partition === undefined) return false;
      const same = this.#findSame(tx, list, { i, topic, partition, offset });
      if (same === undefined) return false;
      const origin = [same.createdAt, number, offset] as const;
      if (!wasEventStoredBefore(origin, oldest)) return false;
      oldest = origin;
      outcome.storedAt[i] = same.at;
      outcome.partition[i] = number;
      outcome.offset[i] = offset;
      // Stop at the first match if duplicates are stored anyway. Only a refused duplicate needs the
      // oldest original, for its receipt.
      return knownIds !== "refuse";
    });
    if (this.#expired !== undefined) this.#retire(tx, [hash1, hash2], this.#expired);
    return oldest !== undefined;
  }

  /**
   * Removes the dedup index entry of an event whose deduplication window has ended. A frequently
   * reused id would otherwise pile up entries.
   */
  #retire(tx: Transaction, hashes: readonly [number, number], expired: LocatedEvent): void {
    const [hash1, hash2] = hashes;
    const location = { partition: expired.partition.number, offset: expired.offset };
    if (!this.#dedup.remove(hash1, hash2, location.partition, location.offset)) return;
    // Give an unfinished event an index entry that duplicate checks ignore, so that lookups by id
    // still find it. Its deduplication window can have ended before it finishes if `dedupTtlMs` is
    // 0.
    if (eventCompletionStateOf(tx, expired) !== "finished")
      this.#dedup.addRepeat(hashes, tx, location);
  }

  /**
   * Returns the creation and schedule times of the event at this location if event `i` is a
   * duplicate of it, and undefined otherwise.
   */
  #findSame(
    tx: Transaction,
    list: EventList,
    event: { i: number; topic: Topic; partition: Partition; offset: number },
  ): { readonly createdAt: number; readonly at: number } | undefined {
    const { i, partition, offset } = event;
    const idStart = list.idStart[i] as number;
    const idEnd = list.idEnd[i] as number;
    if (offset >= partition.nextOffset) {
      // Nothing is stored at this offset yet. The dedup index entry refers to an earlier event of
      // this same request, or is left over from an undone publish.
      const share = this.#partitionBatches.get(partition);
      const k = offset - partition.nextOffset;
      if (share === undefined || k >= share.count) return undefined;
      const j = share.item(k);
      const order = list.bytes.compare(list.bytes, idStart, idEnd, list.idStart[j], list.idEnd[j]);
      return order === 0 ? { createdAt: tx.now, at: list.at[j] as number } : undefined;
    }
    const stored = storedEventIn(
      (this.#blocks ??= new RecentBlocks()).find(tx, partition, offset),
      offset,
    );
    if (stored === undefined) return undefined;
    const { bytes, createdAt } = stored;
    const order = list.bytes.compare(bytes, stored.idStart, stored.idEnd, idStart, idEnd);
    if (order !== 0) return undefined;
    if (isIdInDedupWindow(tx, { partition, offset, stored }, this.#wallNow)) {
      // Fall back to the due time if retention removed the event, because then only its id and due
      // time remain.
      return { createdAt, at: readScheduleTime(bytes, stored.start, stored.end) || stored.due };
    }
    this.#expired = { partition, offset, stored };
    return undefined;
  }

  /**
   * The second pass of a publish: writes one partition's events as a block, records each as pending
   * or fired, and updates the partition's counters.
   */
  #store(tx: Transaction, share: PartitionBatch): void {
    const { outcome } = this;
    const { partition, count } = share;
    const first = partition.nextOffset;
    const size = encodedBlockBytes(count, share.sameDue, share.eventBytes);
    writeBlock(
      tx.reserve(partition.blocksPrefix + encodeKeyU48(first), size),
      share,
      share.sameDue,
    );
    if (share.dueNow < count) this.#schedule(tx, share, first);
    if (share.dueNow > 0) this.#fire(tx, share, first);
    partition.grow(tx, { offsets: count, bytes: size });
    tx.onApplied(() => {
      partition.appliedOffset = partition.nextOffset;
      this.#hooks.onPublished(partition, { events: count, bytes: size });
    });
    outcome.published += count;
    outcome.pending += count - share.dueNow;
    outcome.bytes += size;
    if (outcome.firstOffset < 0 || first < outcome.firstOffset) outcome.firstOffset = first;
    outcome.lastOffset = Math.max(outcome.lastOffset, first + count - 1);
    assert(count > 0, "A share of a publish must hold events");
  }

  /** Adds the events that are not due yet to the index of pending events. */
  #schedule(tx: Transaction, share: PartitionBatch, first: number): void {
    const { partition, count, dueMin } = share;
    // One index row can cover all the events only if they share a due time and none fires now.
    // Check both: an event that fires now gets the due time `tx.now`, which may be ahead of the
    // wall clock and so equal that of a pending event.
    const isOneSpan = share.sameDue && share.dueNow === 0;
    if (isOneSpan) putDueSpan(tx, partition, { due: share.due(0), offset: first, count });
    else {
      for (const span of share.spans(false)) {
        putDueSpan(tx, partition, {
          due: span.due,
          offset: first + span.position,
          count: span.count,
        });
      }
    }
    tx.onApplied(() => this.#hooks.onScheduled(partition, dueMin));
  }

  /** Appends events that are already due to the log that consumer groups read (the fired log). */
  #fire(tx: Transaction, share: PartitionBatch, first: number): void {
    const { partition } = share;
    const spans = share.spans(true).map(({ due, position, count }) => {
      return { due, offset: first + position, count };
    });
    const scheduledFrom = share.atMin < tx.now ? share.atMin : 0;
    const fired = appendFiredLog(tx, partition, { spans, scheduledFrom });
    tx.onDurable(() => this.#hooks.onFired(partition, fired));
  }
}

export function topicName(list: EventList, i: number): string {
  return list.bytes.toString("utf8", list.topicStart[i], list.topicEnd[i]);
}

/** Returns the names of the topics for which the list has a valid event that is due by `now`. */
export function topicsWithDueEvents(list: EventList, now: number): Set<string> {
  const names = new Set<string>();
  let last = -1;
  for (let i = 0; i < list.count; i++) {
    if (list.error[i] !== eventErrorNumber.none || (list.at[i] as number) > now) continue;
    if (last < 0 || !sameTopic(list, last, i)) names.add(topicName(list, i));
    last = i;
  }
  return names;
}

export function sameTopic(list: EventList, i: number, j: number): boolean {
  const a = list.topicStart[i] as number;
  const b = list.topicStart[j] as number;
  const length = (list.topicEnd[i] as number) - a;
  if (length !== (list.topicEnd[j] as number) - b) return false;
  const { bytes } = list;
  for (let k = 0; k < length; k++) if (bytes[a + k] !== bytes[b + k]) return false;
  return true;
}
