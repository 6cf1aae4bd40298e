/**
 * Keeps the events of each key in order, for an ordered group. For each key it has a queue of the
 * events that are stored in separate rows: retries, parked events and blocking dead letters. Only
 * the first event of a queue may start, so deleting that row releases the key.
 *
 * This index exists only in memory. After a restart, a rollback or a seek, it is rebuilt on first
 * use. Keys are read from the events themselves, because a row may have been parked under an
 * earlier tag. Changes of many rows or keys are also left to the next use, which takes them in steps.
 */
import { Fifo } from "../../../base/fifo.ts";
import type { Key } from "../../../base/key.ts";
import { readKeyU16 } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import {
  blockingDeadLettersPrefix,
  blockerKeyToDeadLetterKey,
  GROUP_KEY_PREFIX_BYTES,
  parkedEventsPrefix,
  prefixUpperBound,
  eventOffsetFromKeySuffix,
  retriesPrefix,
} from "../topics/rows.ts";
import type { GroupPartition } from "./group-partition.ts";
import type { GroupDeliveryLimiter } from "./limiter.ts";
import { eventSortsBefore, EventOrderHeap, STARTED_RANK } from "./event-order-heap.ts";
import type { EventSortKey } from "./event-order-heap.ts";
import { CHECKED_KEYS_PER_STEP } from "./ready-keys.ts";
import { decodeFailedEvent } from "./retry.ts";
import type { EventRowKind, EventRowWatcher } from "./row-watcher.ts";

/** About 4 ms of work. */
const BUILD_STEP_ROWS = 1000;
const rowKinds = [
  [retriesPrefix, "retry"],
  [parkedEventsPrefix, "parked"],
  [blockingDeadLettersPrefix, "dead"],
] as const;

interface Entry extends EventSortKey {
  readonly row: Key;
  readonly kind: EventRowKind;
  /**
   * The value of the ordering tag. An event without the tag has no key and waits for no other
   * event.
   */
  readonly key: string | undefined;
  /** Whether the row was deleted. The heaps drop such entries lazily. */
  isRemoved: boolean;
  isCandidate: boolean;
}

interface KeyQueue {
  readonly entries: EventOrderHeap<Entry>;
  /** The number of entries that are not marked as removed. */
  size: number;
}

export interface PerKeyOrderDependencies {
  readonly topicId: number;
  readonly groupId: number;
  readonly shard: { readonly tip: ReadView };
  readonly limiter: GroupDeliveryLimiter;
  /** Called when there may be events to deliver. */
  readonly onWork: () => void;
}

export class PerKeyEventOrderIndex implements EventRowWatcher {
  readonly limiter: GroupDeliveryLimiter;
  readonly #deps: PerKeyOrderDependencies;
  readonly #entries = new Map<Key, Entry>();
  readonly #queues = new Map<string, KeyQueue>();
  /**
   * The events that were set aside (parked) to wait for their key and may now be able to start, by
   * partition. nextParked() verifies them.
   */
  readonly #candidates = new Map<number, EventOrderHeap<Entry>>();
  #isStale = true;
  /** The steps that read the remaining rows, once a stale index has begun to be built. */
  #building: Steps<void> | undefined;
  /** The deleted rows that still have entries. */
  #cancelled = new Fifo<Key>();
  #isCancelling = false;
  /** The entries that wakeAll() has yet to reconsider. */
  #unproposed: Iterator<Entry> | undefined;

  constructor(deps: PerKeyOrderDependencies) {
    this.#deps = deps;
    this.limiter = deps.limiter;
  }

  added(row: Key, kind: EventRowKind): void {
    if (this.#isStale && this.#building === undefined) return;
    this.#add(row, kind, this.#deps.shard.tip.get(row));
    this.returned(row);
  }

  /**
   * Calls `remove`, and leaves its removals to continueBuilding(). This is safe only for cancelled
   * events. A redrive of a dead letter from before a seek can write such a retry row again, which
   * then has no entry. But that retry is due at once, and a delivery takes retries first.
   */
  cancelling(remove: () => void): void {
    // A stale index that is not being built has no entries.
    this.#isCancelling = this.#entries.size > 0;
    try {
      remove();
    } finally {
      this.#isCancelling = false;
    }
    if (this.#cancelled.size > 0) this.#deps.onWork();
  }

  removed(row: Key): void {
    if (this.#isCancelling) return void this.#cancelled.push(row);
    const entry = this.#entries.get(row);
    if (entry === undefined) return;
    this.#entries.delete(row);
    entry.isRemoved = true;
    if (entry.key === undefined) return;
    const queue = this.#queues.get(entry.key) as KeyQueue;
    const { entries } = queue;
    if (--queue.size === 0) this.#queues.delete(entry.key);
    if (entries.size > 2 * queue.size) entries.retain(({ isRemoved }) => !isRemoved);
    while (entries.first?.isRemoved === true) entries.removeFirst();
    this.wake(entry.key);
  }

  returned(row: Key): void {
    this.#propose(this.#entries.get(row));
  }

  invalidate(): void {
    this.#isStale = true;
    this.#building = undefined;
    this.#entries.clear();
    this.#queues.clear();
    this.#candidates.clear();
    this.#cancelled = new Fifo();
    this.#unproposed = undefined;
    this.#deps.onWork();
  }

  /** Does a step of the work that the index needs before its next use, and returns whether none is left. */
  continueBuilding(): boolean {
    if (!this.#isStale) return this.#catchUp();
    try {
      (this.#building ??= this.#build()).next();
    } catch (error) {
      this.#building = undefined;
      throw error;
    }
    return !this.#isStale && this.#catchUp();
  }

  /** Reconsiders the key's first event, because the key's limits may allow a start again. */
  wake(key: string): void {
    this.#propose(this.#firstOf(key));
  }

  wakeAll(): void {
    this.#unproposed = this.#entries.values();
  }

  /**
   * Returns whether the event may start: it is the first of its key, and the key's limits allow it.
   */
  admits(key: string, event: EventSortKey): boolean {
    this.#refresh();
    const first = this.#firstOf(key);
    return (first === undefined || !eventSortsBefore(first, event)) && this.limiter.admits(key);
  }

  /** Removes some of the candidates that nextParked() would pass over, and returns whether none are left. */
  checkCandidates(partitions: readonly GroupPartition[]): boolean {
    let left = CHECKED_KEYS_PER_STEP;
    for (const at of partitions) {
      const candidates = this.#candidates.get(at.partition.number);
      if (candidates === undefined) continue;
      while (this.#dropFirstIfBlocked(candidates, at)) if (--left === 0) return false;
    }
    return true;
  }

  /**
   * Returns the partition's earliest event that was set aside (parked) to wait for its key and may
   * start now.
   */
  nextParked(at: GroupPartition): (EventSortKey & { readonly row: Key }) | undefined {
    this.#refresh();
    const candidates = this.#candidates.get(at.partition.number);
    if (candidates === undefined) return undefined;
    while (this.#dropFirstIfBlocked(candidates, at));
    return candidates.first;
  }

  /**
   * Returns how many events with the same ordering key wait behind this row's event, or undefined
   * if it is not the first of them.
   */
  countBehind(row: Key): number | undefined {
    this.#refresh();
    const entry = this.#entries.get(row);
    if (entry?.key === undefined || !this.#isFirst(entry)) return undefined;
    return (this.#queues.get(entry.key) as KeyQueue).size - 1;
  }

  #dropFirstIfBlocked(candidates: EventOrderHeap<Entry>, at: GroupPartition): boolean {
    const entry = candidates.first;
    if (entry === undefined) return false;
    const isWaiting = this.#isFirst(entry) && !at.parked.isOut(entry.row);
    if (isWaiting && this.limiter.admits(entry.key)) return false;
    entry.isCandidate = false;
    candidates.removeFirst();
    return true;
  }

  /** Returns whether all removals and wake-ups have been applied. */
  #catchUp(): boolean {
    for (let count = 0; count < CHECKED_KEYS_PER_STEP; count++) {
      const row = this.#cancelled.shift();
      if (row !== undefined) this.removed(row);
      else if (this.#unproposed === undefined) return true;
      else {
        const next = this.#unproposed.next();
        if (next.done === true) this.#unproposed = undefined;
        else this.#propose(next.value);
      }
    }
    return false;
  }

  #firstOf(key: string): Entry | undefined {
    return this.#queues.get(key)?.entries.first;
  }

  #isFirst(entry: Entry): boolean {
    return entry.key === undefined ? !entry.isRemoved : this.#firstOf(entry.key) === entry;
  }

  #propose(entry: Entry | undefined): void {
    if (entry?.kind !== "parked" || !this.#isFirst(entry)) return;
    this.#deps.onWork();
    if (entry.isCandidate) return;
    entry.isCandidate = true;
    const candidates = this.#candidates.get(entry.partition) ?? new EventOrderHeap<Entry>();
    this.#candidates.set(entry.partition, candidates);
    candidates.push(entry);
  }

  #add(row: Key, kind: EventRowKind, value: Uint8Array | undefined): void {
    if (value === undefined || this.#entries.has(row)) return;
    const { due, event, rank: parkedRank } = decodeFailedEvent(value);
    const rank = kind === "parked" ? parkedRank : STARTED_RANK;
    const key = this.limiter.keyOf(event);
    const partition = readKeyU16(row, GROUP_KEY_PREFIX_BYTES);
    const offset = eventOffsetFromKeySuffix(row);
    const entry = {
      due,
      partition,
      offset,
      rank,
      row,
      kind,
      key,
      isRemoved: false,
      isCandidate: false,
    };
    this.#entries.set(row, entry);
    if (key === undefined) return;
    const queue = this.#queues.get(key) ?? { entries: new EventOrderHeap<Entry>(), size: 0 };
    this.#queues.set(key, queue);
    queue.entries.push(entry);
    queue.size++;
  }

  #refresh(): void {
    while (!this.continueBuilding());
  }

  /** Rows may change between the steps, because added() and removed() already follow them. */
  *#build(): Steps<void> {
    const { topicId, groupId, shard } = this.#deps;
    let count = 0;
    for (const [prefixOf, kind] of rowKinds) {
      const prefix = prefixOf(topicId, groupId);
      for (let start: Key | undefined = prefix; start !== undefined;) {
        const rows: Iterable<Row> = shard.tip.range(start, prefixUpperBound(prefix));
        start = undefined;
        for (const [key, value] of rows) {
          const row = kind === "dead" ? blockerKeyToDeadLetterKey(key) : key;
          this.#add(row, kind, row === key ? value : shard.tip.get(row));
          if (++count % BUILD_STEP_ROWS !== 0) continue;
          start = `${key}\0`;
          break;
        }
        if (start !== undefined) yield;
      }
    }
    this.#isStale = false;
    this.#building = undefined;
    this.wakeAll();
  }
}
