/**
 * Tracks a group's parked events in one partition: events that wait only for the limit of their
 * key. They are stored in separate rows, sorted by key, due time and offset, so that other keys
 * can proceed and each key's events stay in order. The rows have the format of retries (retry.ts).
 */
import { Fifo } from "../../../base/fifo.ts";
import type { Key } from "../../../base/key.ts";
import { encodeKeyText, encodeKeyU48, readKeyText, readKeyU48 } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import type { EventSortKey } from "./event-order-heap.ts";
import { decodeFailedEvent } from "./retry.ts";
import { OffsetMap } from "./offset-map.ts";
import type { RetryRowRef, RetryOrParkedQueue } from "./retry-queue.ts";
import { parkedEventsPrefix, prefixUpperBound } from "../topics/rows.ts";
import type { GroupWithRowWatcher } from "./row-watcher.ts";
import { GROUP_RATE_KEY, WAKE_UP_KEY_PREFIX } from "./wake-ups.ts";
import type { GroupDeliveryLimiter } from "./limiter.ts";

type KeyAdmission = Pick<GroupDeliveryLimiter, "admits">;

export interface WaitingParkedEvent extends EventSortKey {
  readonly row: Key;
}

/** No earlier row of the key is waiting, so the next search starts at `row`. */
interface KeyCursor {
  readonly row: Key;
  /** The row's event, or undefined once it has stopped waiting. */
  event: WaitingParkedEvent | undefined;
}

const CURSORS_MAX = 1024;

export class ParkedEventQueue implements RetryOrParkedQueue {
  /**
   * The group whose per-key ordering index (`order`) is notified when rows change. The owning
   * GroupPartition sets it.
   */
  group: GroupWithRowWatcher = {};
  readonly #prefix: Key;
  readonly #end: Key;
  readonly #partition: number;
  /** The recent results of first(), by key. Each delivery asks all partitions that have its key. */
  readonly #cursors = new Map<string, KeyCursor>();
  /** The number of undelivered events for each key. */
  readonly #waiting = new Map<string, number>();
  #rows = 0;
  /** The events of this queue that were delivered and await an outcome, by row key. */
  readonly #inFlight = new Map<Key, RetryRowRef>();
  /** The row key of each parked event, by offset. */
  readonly #rowsByOffset = new OffsetMap<Key>();
  /** The keys that may be below their limits, without duplicates. */
  readonly #ready = new Fifo<string>();
  readonly #readySet = new Set<string>();
  /** The keys that markAllReady() has left to checkKeys(). */
  #unmarked: Iterator<string> | undefined;
  /** The keys that have undelivered wake-ups (wake-ups.ts), without their prefix. */
  readonly #wakeUpKeys = new Set<string>();
  readonly #readyWakeUpKeys = new Set<string>();

  constructor(topicId: number, groupId: number, partition: number) {
    this.#prefix = parkedEventsPrefix(topicId, groupId, partition);
    this.#partition = partition;
    this.#end = prefixUpperBound(this.#prefix);
  }

  /** The number of events in this queue that wait to be delivered. */
  get waiting(): number {
    return this.#rows - this.#inFlight.size;
  }

  /** The number of events of this queue that were delivered and await an outcome. */
  get out(): number {
    return this.#inFlight.size;
  }

  hasKey(key: string): boolean {
    return this.#waiting.has(key) || this.#wakeUpKeys.has(key);
  }

  /** Records that the key may be below its limit again. */
  markReady(key: string): void {
    const own = wakeUpKeyIn(key) ?? key;
    if (this.#wakeUpKeys.has(own)) this.#readyWakeUpKeys.add(own);
    if (!this.#waiting.has(own) || this.#readySet.has(own) || own === GROUP_RATE_KEY) return;
    this.#readySet.add(own);
    this.#ready.push(own);
  }

  /** Works like markReady() for every key, once checkKeys() has got through them. */
  markAllReady(): void {
    this.#unmarked = this.#waiting.keys();
  }

  /**
   * Does the work of markAllReady(), and removes the leading keys that nextReady() would pass over.
   * Returns the number of keys that it has handled, which is below `countMax` if it has finished.
   */
  checkKeys(limiter: KeyAdmission, countMax: number): number {
    let count = 0;
    for (; this.#unmarked !== undefined && count < countMax; count++) {
      const next = this.#unmarked.next();
      if (next.done === true) this.#unmarked = undefined;
      else this.markReady(next.value);
    }
    while (count < countMax && this.#dropFirstIfBlocked(limiter)) count++;
    return count;
  }

  /** Returns the key to deliver next. Events that wait for the group's rate are the newest. */
  nextKey(limiter: GroupDeliveryLimiter): string | undefined {
    if (this.#waiting.size === 0) return undefined;
    for (const key of this.#readyWakeUpKeys) {
      if (limiter.admitsWakeUp(key)) return WAKE_UP_KEY_PREFIX + key;
      this.#readyWakeUpKeys.delete(key);
    }
    if (limiter.admitsOnlyWakeUps()) return undefined;
    return this.nextReady(limiter) ?? (this.hasKey(GROUP_RATE_KEY) ? GROUP_RATE_KEY : undefined);
  }

  /**
   * Returns the first key passed to markReady() that has waiting events and is below its limit. The
   * keys before it are removed from the ready list.
   */
  nextReady(limiter: KeyAdmission): string | undefined {
    while (this.#dropFirstIfBlocked(limiter));
    return this.#ready.peek();
  }

  #dropFirstIfBlocked(limiter: KeyAdmission): boolean {
    const key = this.#ready.peek();
    if (key === undefined || (this.#waiting.has(key) && limiter.admits(key))) return false;
    this.#ready.shift();
    this.#readySet.delete(key);
    return true;
  }

  /** Rebuilds the state from the stored rows, treating all events as undelivered. */
  reset(view: ReadView): void {
    this.group.order?.invalidate();
    this.#waiting.clear();
    this.#wakeUpKeys.clear();
    this.#readyWakeUpKeys.clear();
    this.#inFlight.clear();
    this.#rowsByOffset.clear();
    this.#rows = 0;
    this.#cursors.clear();
    finishSteps(this.load(new SteppedRowReader(() => view)));
  }

  /** Reads the stored rows into an empty queue. */
  *load(reader: SteppedRowReader): Steps<void> {
    yield* reader.forEach(this.#prefix, ([row]) => this.added(row));
    for (const key of this.#wakeUpKeys) this.#readyWakeUpKeys.add(key);
  }

  /**
   * Without `due`, returns the form of earlier releases, so readers must not rely on the due time.
   * An event that has a row in that form keeps it, because it may be parked twice (see added()).
   */
  rowKey(key: string, due: number | undefined, offset: number): Key {
    const prefix = this.#prefix + encodeKeyText(key);
    const withoutDue = prefix + encodeKeyU48(offset);
    if (due === undefined || this.find(offset) === withoutDue) return withoutDue;
    return prefix + encodeKeyU48(due) + encodeKeyU48(offset);
  }

  /** Returns the key's oldest undelivered event. */
  first(view: ReadView, key: string): WaitingParkedEvent | undefined {
    if (!this.#waiting.has(key)) return undefined;
    const cursor = this.#cursors.get(key);
    if (cursor?.event !== undefined) return cursor.event;
    const prefix = this.#prefix + encodeKeyText(key);
    for (const [row, value] of view.range(cursor?.row ?? prefix, prefixUpperBound(prefix))) {
      if (this.#inFlight.has(row)) continue;
      const { due, rank } = decodeFailedEvent(value);
      const event = { row, due, rank, partition: this.#partition, offset: offsetOf(row) };
      if (cursor === undefined && this.#cursors.size >= CURSORS_MAX) this.#cursors.clear();
      this.#cursors.set(key, { row, event });
      return event;
    }
    return undefined;
  }

  find(offset: number): Key | undefined {
    return this.#rowsByOffset.get(offset);
  }

  isOut(row: Key): boolean {
    return this.#inFlight.has(row);
  }

  pick(view: ReadView, offset: number): RetryRowRef | undefined {
    const row = this.find(offset);
    if (row === undefined || this.#inFlight.has(row) || view.get(row) === undefined)
      return undefined;
    return this.takeRow(row);
  }

  offsets(): Iterable<number> {
    return this.#rowsByOffset.offsets();
  }

  *rows(view: ReadView): Generator<{ readonly offset: number; readonly value: Uint8Array }> {
    for (const [row, value] of view.range(this.#prefix, this.#end)) {
      yield { offset: offsetOf(row), value };
    }
  }

  /** Registers a row that was just written. */
  added(row: Key): void {
    // Ignore a row that is already registered. After a seek, an event may be parked twice: from its
    // queue, and as a redriven dead letter.
    if (this.find(offsetOf(row)) === row) return;
    this.#rows++;
    this.#rowsByOffset.set(offsetOf(row), row);
    this.#count(row, 1);
    this.group.order?.added(row, "parked");
  }

  giveBack(retry: RetryRowRef): void {
    this.#inFlight.delete(retry.key);
    this.#count(retry.key, 1);
    if (this.group.order === undefined) this.markReady(this.#keyOf(retry.key));
    this.group.order?.returned(retry.key);
  }

  settled(retry: RetryRowRef): void {
    this.#inFlight.delete(retry.key);
    this.#forgetRow(retry.key);
  }

  removed(row: Key): void {
    if (!this.#inFlight.delete(row)) this.#count(row, -1);
    this.#forgetRow(row);
  }

  /** Marks a row's event as delivered. The row must exist and must not be delivered already. */
  takeRow(row: Key): RetryRowRef {
    const retry = { key: row, offset: offsetOf(row), owner: this };
    this.#inFlight.set(row, retry);
    this.#count(row, -1);
    return retry;
  }

  #forgetRow(row: Key): void {
    this.#rows--;
    this.#rowsByOffset.delete(offsetOf(row));
    this.group.order?.removed(row);
  }

  #keyOf(row: Key): string {
    return readKeyText(row, this.#prefix.length).text;
  }

  #count(row: Key, change: number): void {
    const key = this.#keyOf(row);
    const cursor = this.#cursors.get(key);
    if (cursor?.row === row) cursor.event = undefined;
    else if (cursor !== undefined && row < cursor.row) this.#cursors.delete(key);
    const waiting = (this.#waiting.get(key) ?? 0) + change;
    if (waiting > 0) this.#waiting.set(key, waiting);
    else {
      this.#waiting.delete(key);
      this.#cursors.delete(key);
    }
    const own = wakeUpKeyIn(key);
    if (own === undefined) return;
    if (waiting > 0) this.#wakeUpKeys.add(own);
    else {
      this.#wakeUpKeys.delete(own);
      this.#readyWakeUpKeys.delete(own);
    }
  }
}

function wakeUpKeyIn(key: string): string | undefined {
  return key.startsWith(WAKE_UP_KEY_PREFIX) ? key.slice(WAKE_UP_KEY_PREFIX.length) : undefined;
}

function offsetOf(row: Key): number {
  return readKeyU48(row, row.length - 6);
}
