/**
 * Tracks a group's retries in one partition. Each retry is a separate row (see retry.ts), sorted by
 * the time of its next attempt. Retries that are due are read ahead into a queue.
 */
import type { Key } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import type { LostGroupRows } from "./lost-group-rows.ts";
import { OffsetMap } from "./offset-map.ts";
import { decodeFailedEvent } from "./retry.ts";
import type { FailedEvent } from "./retry.ts";
import { prefixUpperBound, readRetryKey, retriesPrefix, retryKey } from "../topics/rows.ts";
import type { GroupWithRowWatcher } from "./row-watcher.ts";

/**
 * The limits on the number and size of retries that are read ahead. Only their keys stay in memory.
 */
const QUEUED_RETRIES_MAX = 1024;
const QUEUED_BYTES_MAX = 4 * 1024 * 1024;
/**
 * If the clock was set back by more than this, the retry rows are read from the start again,
 * because new retries sort before those already read.
 */
const CLOCK_STEP_MS = 1000;

/**
 * A reference to the row of an event that failed, or was set aside (parked) for a per-key limit.
 */
export interface RetryRowRef {
  readonly key: Key;
  readonly offset: number;
  readonly owner: RetryOrParkedQueue;
}

/** Reads a retry's row. Returns undefined if the row no longer exists. */
export function readRetryRow(view: ReadView, { key }: RetryRowRef): FailedEvent | undefined {
  const value = view.get(key);
  return value === undefined ? undefined : decodeFailedEvent(value);
}

/** The common interface of the retry queue and the parked queue of one group and partition. */
export interface RetryOrParkedQueue {
  /** Returns the row key of the event at `offset`, or undefined if it has no row. */
  find(offset: number): Key | undefined;
  /** Returns whether the row's event was delivered and awaits an outcome. */
  isOut(row: Key): boolean;
  /** Takes the event at `offset`. Returns undefined if it is not waiting here. */
  pick(view: ReadView, offset: number): RetryRowRef | undefined;
  rows(view: ReadView): Iterable<{ readonly offset: number; readonly value: Uint8Array }>;
  giveBack(retry: RetryRowRef): void;
  /**
   * Records that the row of an event taken from this queue was deleted, because the event got an
   * outcome or was moved to a new row to wait for its key's limit.
   */
  settled(retry: RetryRowRef): void;
  /**
   * Records that a row was deleted although its event got no outcome. The event may still be in
   * progress.
   */
  removed(row: Key): void;
}

export class RetryQueue implements RetryOrParkedQueue {
  /**
   * The group whose per-key ordering index (`order`) is notified when rows change. The owning
   * GroupPartition sets it.
   */
  group: GroupWithRowWatcher = {};
  readonly #prefix: Key;
  readonly #end: Key;
  readonly #queue: RetryRowRef[] = [];
  /** The key of the last row that was read. */
  #read: Key;
  /** The retries that were read and have no outcome yet, by row key. Created on first use. */
  #held: Map<Key, RetryRowRef> | undefined;
  /** The time of each retry, by event offset. It is enough to reconstruct the row key. */
  readonly #times = new OffsetMap<number>();
  #rows = 0;
  #inFlight = 0;
  /** The time at which the next unread row is due, or Infinity if there is none. */
  nextAt = Number.POSITIVE_INFINITY;

  constructor(topicId: number, groupId: number, partition: number) {
    this.#prefix = retriesPrefix(topicId, groupId, partition);
    this.#end = prefixUpperBound(this.#prefix);
    this.#read = this.#prefix;
  }

  /** The number of retries that are not currently delivered. */
  get waiting(): number {
    return this.#rows - this.#inFlight;
  }

  /** The number of retries that were delivered and await an outcome. */
  get out(): number {
    return this.#inFlight;
  }

  /** Whether due retries are waiting to be taken. */
  get hasWork(): boolean {
    return this.#queue.length > 0;
  }

  /**
   * Rebuilds the state from the stored rows, treating all retries as undelivered. After a rollback,
   * it usually reads only the `lost` rows.
   */
  reset(view: ReadView, lost?: LostGroupRows): void {
    this.group.order?.invalidate();
    this.#queue.length = 0;
    this.#held?.clear();
    this.#read = this.#prefix;
    this.#inFlight = 0;
    this.nextAt = 0;
    const changed = lost?.under(this.#prefix);
    if (changed !== undefined && this.#reread(view, changed)) return;
    this.#times.clear();
    this.#rows = 0;
    finishSteps(this.load(new SteppedRowReader(() => view)));
  }

  /** Returns false if an event has several rows, as it may after a seek: only one of them is known. */
  #reread(view: ReadView, rows: ReadonlySet<Key>): boolean {
    if (this.#rows !== this.#times.size) return false;
    for (const key of rows) if (this.find(readRetryKey(key).offset) === key) this.removed(key);
    for (const key of rows) if (view.get(key) !== undefined) this.added(key);
    return this.#rows === this.#times.size;
  }

  /** Reads the stored rows into an empty queue. */
  *load(reader: SteppedRowReader): Steps<void> {
    yield* reader.forEach(this.#prefix, ([key]) => this.added(key));
    this.nextAt = 0;
  }

  /** Reads the rows that are due at `now`, unless the queue still has retries. */
  readDue(view: ReadView, now: number): void {
    if (this.nextAt > now || this.#queue.length > 0) return;
    this.nextAt = Number.POSITIVE_INFINITY;
    let bytes = 0;
    for (const [key, value] of view.range(`${this.#read}\x00`, this.#end)) {
      const { retryAt, offset } = readRetryKey(key);
      const isFull = this.#queue.length >= QUEUED_RETRIES_MAX || bytes >= QUEUED_BYTES_MAX;
      if (retryAt > now || isFull) {
        this.nextAt = retryAt;
        return;
      }
      this.#read = key;
      bytes += value.length;
      if (this.#held?.has(key) !== true) this.#queue.push(this.#hold(key, offset));
    }
  }

  /**
   * Returns the row key for a retry at `retryAt`, or slightly later if readDue() has already read
   * past that time and would miss the row.
   */
  keyAt(retryAt: number, offset: number): Key {
    const key = retryKey(this.#prefix, retryAt, offset);
    if (key > this.#read) return key;
    const readAt = readRetryKey(this.#read).retryAt;
    if (readAt - retryAt < CLOCK_STEP_MS) return retryKey(this.#prefix, readAt + 1, offset);
    // The clock was set back. Read the rows from the start again, so that the retry need not wait
    // for the clock to catch up.
    this.#read = this.#prefix;
    return key;
  }

  take(): RetryRowRef | undefined {
    const retry = this.#queue.shift();
    if (retry !== undefined) this.#inFlight++;
    return retry;
  }

  find(offset: number): Key | undefined {
    const retryAt = this.#times.get(offset);
    return retryAt === undefined ? undefined : retryKey(this.#prefix, retryAt, offset);
  }

  offsets(): Iterable<number> {
    return this.#times.offsets();
  }

  *rows(view: ReadView): Generator<{ readonly offset: number; readonly value: Uint8Array }> {
    for (const [key, value] of view.range(this.#prefix, this.#end)) {
      yield { offset: readRetryKey(key).offset, value };
    }
  }

  isOut(key: Key): boolean {
    const retry = this.#held?.get(key);
    return retry !== undefined && !this.#queue.includes(retry);
  }

  /** Takes the retry of the event at `offset`, even if it is not due yet. */
  pick(view: ReadView, offset: number): RetryRowRef | undefined {
    const key = this.find(offset);
    if (key === undefined || this.isOut(key)) return undefined;
    if (view.get(key) === undefined) return undefined;
    this.#inFlight++;
    const retry = this.#held?.get(key);
    if (retry === undefined) return this.#hold(key, offset);
    this.#queue.splice(this.#queue.indexOf(retry), 1);
    return retry;
  }

  giveBack(retry: RetryRowRef): void {
    this.#inFlight--;
    if (retry.key <= this.#read) {
      this.#queue.unshift(retry);
      return;
    }
    // Do not queue a retry that pick() took ahead of its time. readDue() will read it when it is
    // due.
    this.#held?.delete(retry.key);
    this.nextAt = Math.min(this.nextAt, readRetryKey(retry.key).retryAt);
  }

  settled(retry: RetryRowRef): void {
    this.group.order?.removed(retry.key);
    this.#held?.delete(retry.key);
    if (this.find(retry.offset) === retry.key) this.#times.delete(retry.offset);
    this.#rows--;
    this.#inFlight--;
  }

  removed(key: Key): void {
    const retry = this.#held?.get(key);
    if (retry === undefined) {
      this.group.order?.removed(key);
      this.#times.delete(readRetryKey(key).offset);
      this.#rows--;
      return;
    }
    const queueIndex = this.#queue.indexOf(retry);
    if (queueIndex >= 0) {
      this.#queue.splice(queueIndex, 1);
      this.#inFlight++;
    }
    this.settled(retry);
  }

  /**
   * Registers a row that was just written. Returns whether it is now the next row to become due.
   */
  added(key: Key): boolean {
    const { retryAt, offset } = readRetryKey(key);
    this.#times.set(offset, retryAt);
    this.#rows++;
    this.group.order?.added(key, "retry");
    if (retryAt >= this.nextAt) return false;
    this.nextAt = retryAt;
    return true;
  }

  #hold(key: Key, offset: number): RetryRowRef {
    const retry = { key, offset, owner: this };
    (this.#held ??= new Map()).set(key, retry);
    return retry;
  }
}
