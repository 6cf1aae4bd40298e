/**
 * Tracks a group's parked events in one partition: events that wait only for the limit of their
 * key. They are stored in separate rows, sorted by key, due time and offset, so that other keys
 * can proceed and each key's events stay in order. The rows have the format of retries (retry.ts).
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyText, encodeKeyU48, readKeyText, readKeyU48 } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import type { EventSortKey } from "./event-order-heap.ts";
import { decodeFailedEvent } from "./retry.ts";
import type { LostGroupRows } from "./lost-group-rows.ts";
import { OffsetMap } from "./offset-map.ts";
import type { RetryRowRef, RetryOrParkedQueue } from "./retry-queue.ts";
import { parkedEventsPrefix, prefixUpperBound } from "../topics/rows.ts";
import type { GroupWithRowWatcher } from "./row-watcher.ts";
import type { GroupDeliveryLimiter } from "./limiter.ts";
import { ParkedKeyTracker } from "./parked-key-tracker.ts";
import type { KeyAdmission } from "./parked-key-tracker.ts";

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

/** Most queues never get an event, so their collections are created on first use. */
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
  #cursors: Map<string, KeyCursor> | undefined;
  #keys: ParkedKeyTracker | undefined;
  #rows = 0;
  /** The row keys of the events that were delivered and await an outcome. */
  #inFlight: Set<Key> | undefined;
  /** The row key of each parked event, by offset. */
  readonly #rowsByOffset = new OffsetMap<Key>();

  constructor(topicId: number, groupId: number, partition: number) {
    this.#prefix = parkedEventsPrefix(topicId, groupId, partition);
    this.#partition = partition;
    this.#end = prefixUpperBound(this.#prefix);
  }

  /** The number of events in this queue that wait to be delivered. */
  get waiting(): number {
    return this.#rows - this.out;
  }

  /** The number of events of this queue that were delivered and await an outcome. */
  get out(): number {
    return this.#inFlight?.size ?? 0;
  }

  hasKey(key: string): boolean {
    return this.#keys?.hasKey(key) ?? false;
  }

  /** Records that the key may be below its limit again. */
  markReady(key: string): void {
    this.#keys?.markReady(key);
  }

  /** Works like markReady() for every key, once checkKeys() has got through them. */
  markAllReady(): void {
    this.#keys?.markAllReady();
  }

  /**
   * Does the work of markAllReady(), and removes the leading keys that nextReady() would pass over.
   * Returns the number of keys that it has handled, which is below `countMax` if it has finished.
   */
  checkKeys(limiter: KeyAdmission, countMax: number): number {
    return this.#keys?.checkKeys(limiter, countMax) ?? 0;
  }

  /** Returns the key to deliver next. Events that wait for the group's rate are the newest. */
  nextKey(limiter: GroupDeliveryLimiter): string | undefined {
    return this.#keys?.nextKey(limiter);
  }

  /**
   * Returns the first key passed to markReady() that has waiting events and is below its limit. The
   * keys before it are removed from the ready list.
   */
  nextReady(limiter: KeyAdmission): string | undefined {
    return this.#keys?.nextReady(limiter);
  }

  /**
   * Rebuilds the state from the stored rows, treating all events as undelivered. After a rollback,
   * it usually reads only the `lost` rows.
   */
  reset(view: ReadView, lost?: LostGroupRows): void {
    this.group.order?.invalidate();
    this.#cursors = undefined;
    for (const row of this.#inFlight ?? []) this.#count(row, 1);
    this.#inFlight = undefined;
    const changed = lost?.under(this.#prefix);
    if (changed !== undefined && this.#reread(view, changed)) return this.#keys?.markWakeUpsReady();
    this.#keys?.clear();
    this.#rowsByOffset.clear();
    this.#rows = 0;
    finishSteps(this.load(new SteppedRowReader(() => view)));
  }

  /** Returns false if an event has several rows, as it may after a seek: only one of them is known. */
  #reread(view: ReadView, rows: ReadonlySet<Key>): boolean {
    if (this.#rows !== this.#rowsByOffset.size) return false;
    for (const row of rows) if (this.find(offsetOf(row)) === row) this.removed(row);
    for (const row of rows) if (view.get(row) !== undefined) this.added(row);
    return this.#rows === this.#rowsByOffset.size;
  }

  /** Reads the stored rows into an empty queue. */
  *load(reader: SteppedRowReader): Steps<void> {
    yield* reader.forEach(this.#prefix, ([row]) => this.added(row));
    this.#keys?.markWakeUpsReady();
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
    if (this.#keys?.isWaiting(key) !== true) return undefined;
    const cursors = (this.#cursors ??= new Map<string, KeyCursor>());
    const cursor = cursors.get(key);
    if (cursor?.event !== undefined) return cursor.event;
    const prefix = this.#prefix + encodeKeyText(key);
    for (const [row, value] of view.range(cursor?.row ?? prefix, prefixUpperBound(prefix))) {
      if (this.isOut(row)) continue;
      const { due, rank } = decodeFailedEvent(value);
      const event = { row, due, rank, partition: this.#partition, offset: offsetOf(row) };
      if (cursor === undefined && cursors.size >= CURSORS_MAX) cursors.clear();
      cursors.set(key, { row, event });
      return event;
    }
    return undefined;
  }

  find(offset: number): Key | undefined {
    return this.#rowsByOffset.get(offset);
  }

  isOut(row: Key): boolean {
    return this.#inFlight?.has(row) ?? false;
  }

  pick(view: ReadView, offset: number): RetryRowRef | undefined {
    const row = this.find(offset);
    if (row === undefined || this.isOut(row) || view.get(row) === undefined) return undefined;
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
    this.#inFlight?.delete(retry.key);
    this.#count(retry.key, 1);
    if (this.group.order === undefined) this.markReady(this.#keyOf(retry.key));
    this.group.order?.returned(retry.key);
  }

  settled(retry: RetryRowRef): void {
    this.#inFlight?.delete(retry.key);
    this.#forgetRow(retry.key);
  }

  removed(row: Key): void {
    if (this.#inFlight?.delete(row) !== true) this.#count(row, -1);
    this.#forgetRow(row);
  }

  /** Marks a row's event as delivered. The row must exist and must not be delivered already. */
  takeRow(row: Key): RetryRowRef {
    (this.#inFlight ??= new Set()).add(row);
    this.#count(row, -1);
    return { key: row, offset: offsetOf(row), owner: this };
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
    const cursor = this.#cursors?.get(key);
    if (cursor?.row === row) cursor.event = undefined;
    else if (cursor !== undefined && row < cursor.row) this.#cursors?.delete(key);
    const isWaiting = (this.#keys ??= new ParkedKeyTracker()).count(key, change);
    if (!isWaiting) this.#cursors?.delete(key);
  }
}

function offsetOf(row: Key): number {
  return readKeyU48(row, row.length - 6);
}
