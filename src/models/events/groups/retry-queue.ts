/**
 * The retries of a group in one partition: rows of their own, in the order of the times at which
 * they may be delivered again (see retry.ts). Those whose time has come are read ahead.
 */
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { OffsetMap } from "./offset-map.ts";
import { decodeFailed } from "./retry.ts";
import type { FailedEvent } from "./retry.ts";
import { prefixEnd, readRetryKey, retriesPrefix, retryKey } from "../topics/rows.ts";
import type { Watched } from "./row-watcher.ts";

/**
 * Retries read ahead of the deliveries: no more at once than so many, or so many bytes. Kept are
 * their keys.
 */
const QUEUED_RETRIES_MAX = 1024;
const QUEUED_BYTES_MAX = 4 * 1024 * 1024;
/** Rows are read again when the clock was set back by more than this. */
const CLOCK_STEP_MS = 1000;

/** An event with a row of its own: it failed, or waits for the limit of its key. */
export interface Retry {
  readonly key: Key;
  readonly offset: number;
  readonly owner: RetryOwner;
}

/** The contents of a retry's row; undefined when it no longer exists. */
export function readRetry(view: ReadView, { key }: Retry): FailedEvent | undefined {
  const value = view.get(key);
  return value === undefined ? undefined : decodeFailed(value);
}

/** Where such events wait, for one group and partition. */
export interface RetryOwner {
  /** Key of the row of the event at `offset`; undefined when there is none. */
  find(offset: number): Key | undefined;
  /** Whether the event of the row is delivered. */
  isOut(row: Key): boolean;
  /** Takes the event at `offset`; undefined when none waits. */
  pick(view: ReadView, offset: number): Retry | undefined;
  rows(view: ReadView): Iterable<{ readonly offset: number; readonly value: Uint8Array }>;
  giveBack(retry: Retry): void;
  /** The consumer that had the event removed the row. */
  settled(retry: Retry): void;
  /** The row was removed, though the event, which may be in progress, was not settled. */
  removed(row: Key): void;
}

export class RetryQueue implements RetryOwner {
  /** Set by the GroupPartition that owns the queue. */
  group: Watched = {};
  readonly #prefix: Key;
  readonly #end: Key;
  readonly #queue: Retry[] = [];
  /** Rows up to this key were read. */
  #read: Key;
  /** Those that were read and are not settled, by key. */
  readonly #held = new Map<Key, Retry>();
  /** The time in the key of each row, by the event's offset. */
  readonly #times = new OffsetMap<number>();
  #rows = 0;
  #out = 0;
  /** When the next row is due; Infinity when there is none. */
  nextAt = Number.POSITIVE_INFINITY;

  constructor(topicId: number, groupId: number, partition: number) {
    this.#prefix = retriesPrefix(topicId, groupId, partition);
    this.#end = prefixEnd(this.#prefix);
    this.#read = this.#prefix;
  }

  /** Retries that are not delivered. */
  get waiting(): number {
    return this.#rows - this.#out;
  }

  /** Retries that are delivered. */
  get out(): number {
    return this.#out;
  }

  /** Retries whose time has come wait to be taken. */
  get hasWork(): boolean {
    return this.#queue.length > 0;
  }

  /** Starts with what the rows say; nothing is delivered. */
  reset(view: ReadView): void {
    this.group.order?.invalidate();
    this.#queue.length = 0;
    this.#held.clear();
    this.#times.clear();
    this.#read = this.#prefix;
    this.#out = 0;
    this.#rows = 0;
    for (const [key] of view.range(this.#prefix, this.#end)) this.added(key);
    this.nextAt = 0;
  }

  /** Reads rows that are due at `now`, if none are waiting. */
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
      if (!this.#held.has(key)) this.#queue.push(this.#hold(key, offset));
    }
  }

  /** Key for a retry at `retryAt`, or a little later when rows up to there were read already. */
  keyAt(retryAt: number, offset: number): Key {
    const key = retryKey(this.#prefix, retryAt, offset);
    if (key > this.#read) return key;
    const readAt = readRetryKey(this.#read).retryAt;
    if (readAt - retryAt < CLOCK_STEP_MS) return retryKey(this.#prefix, readAt + 1, offset);
    // The clock was set back: the retry must not wait until it is where it was.
    this.#read = this.#prefix;
    return key;
  }

  take(): Retry | undefined {
    const retry = this.#queue.shift();
    if (retry !== undefined) this.#out++;
    return retry;
  }

  find(offset: number): Key | undefined {
    const retryAt = this.#times.get(offset);
    return retryAt === undefined ? undefined : retryKey(this.#prefix, retryAt, offset);
  }

  *rows(view: ReadView): Generator<{ readonly offset: number; readonly value: Uint8Array }> {
    if (this.#rows === 0) return;
    for (const [key, value] of view.range(this.#prefix, this.#end)) {
      yield { offset: readRetryKey(key).offset, value };
    }
  }

  isOut(key: Key): boolean {
    const retry = this.#held.get(key);
    return retry !== undefined && !this.#queue.includes(retry);
  }

  /** Due or not. */
  pick(view: ReadView, offset: number): Retry | undefined {
    const key = this.find(offset);
    if (key === undefined || this.isOut(key)) return undefined;
    if (view.get(key) === undefined) return undefined;
    this.#out++;
    const retry = this.#held.get(key);
    if (retry === undefined) return this.#hold(key, offset);
    this.#queue.splice(this.#queue.indexOf(retry), 1);
    return retry;
  }

  giveBack(retry: Retry): void {
    this.#out--;
    if (retry.key <= this.#read) {
      this.#queue.unshift(retry);
      return;
    }
    // It was picked before its time, and is read then.
    this.#held.delete(retry.key);
    this.nextAt = Math.min(this.nextAt, readRetryKey(retry.key).retryAt);
  }

  settled(retry: Retry): void {
    this.group.order?.removed(retry.key);
    this.#held.delete(retry.key);
    if (this.find(retry.offset) === retry.key) this.#times.delete(retry.offset);
    this.#rows--;
    this.#out--;
  }

  removed(key: Key): void {
    const retry = this.#held.get(key);
    if (retry === undefined) {
      this.group.order?.removed(key);
      this.#times.delete(readRetryKey(key).offset);
      this.#rows--;
      return;
    }
    const place = this.#queue.indexOf(retry);
    if (place >= 0) {
      this.#queue.splice(place, 1);
      this.#out++;
    }
    this.settled(retry);
  }

  /** A row was written; returns whether it is due before the others. */
  added(key: Key): boolean {
    const { retryAt, offset } = readRetryKey(key);
    this.#times.set(offset, retryAt);
    this.#rows++;
    this.group.order?.added(key, "retry");
    if (retryAt >= this.nextAt) return false;
    this.nextAt = retryAt;
    return true;
  }

  #hold(key: Key, offset: number): Retry {
    const retry = { key, offset, owner: this };
    this.#held.set(key, retry);
    return retry;
  }
}
