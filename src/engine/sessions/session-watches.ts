/**
 * Implements WATCH for a session. The shard sets a flag when a watched key's rows are written. A
 * watch pins no snapshot, so it costs little if a client forgets about it.
 *
 * A key that expires counts as changed; the later removal of the expired key does not.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { keyTypeInfoOfHeader } from "../../models/keys/key-types.ts";
import { findLiveKeyHeader } from "../../models/keys/keys.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Shard } from "../../shard/shard.ts";
import { KeyRangeSet } from "../../shard/retry-priorities.ts";
import type { ReadWriteSet, RetryPriority } from "../../shard/retry-priorities.ts";
import type { RowWatchHandle, WatchedRange } from "../../shard/row-watch-registry.ts";
import { watchedRowsOfKey } from "../keys/key-change-detector.ts";

/** The maximum number of keys that a session can watch at a time. */
const KEYS_MAX = 100_000;
export const WATCHED_KEYS_PER_SLICE = 1_000;
/** The maximum number of times that WATCH waits for in-flight writes to its keys. */
const WATCH_WAITS_MAX = 3;
/**
 * The retry priority after a failed EXEC ends after this much idle time, because it blocks others.
 */
const WATCH_IDLE_MS_MAX = 100;

/** The session state that a WATCH reads again after each wait. */
interface WatchingSession {
  readonly context: { readonly isAbandoned: boolean };
  keys(): KeyOperationContext;
}

interface WatchedKey {
  readonly space: KeyOperationContext["space"];
  readonly key: Key;
  readonly wasThere: boolean;
}

export class SessionWatchedKeys {
  readonly #shard: Shard;
  readonly #rows: RowWatchHandle[] = [];
  #keys: WatchedKey[] = [];
  /** True if the last EXEC was aborted because a watched key had changed. */
  #hadConflict = false;
  /** The retry priority that the session holds until its next EXEC or UNWATCH. */
  #priority: RetryPriority | undefined;

  constructor(shard: Shard) {
    this.#shard = shard;
  }

  /** How many keys are watched. */
  get size(): number {
    return this.#keys.length;
  }

  /**
   * Returns a promise to await before add(), if needed. Writes to the keys must be durable so that
   * reads show them; otherwise EXEC could overwrite data that the client has not seen. After an
   * aborted EXEC, this also acquires retry priority.
   */
  prepare(session: WatchingSession, names: readonly Key[]): Promise<void> | undefined {
    if (!this.#hadConflict && !this.isInFlight(session.keys(), names)) return undefined;
    return this.#waitForKeys(session, names);
  }

  async #waitForKeys(session: WatchingSession, names: readonly Key[]): Promise<void> {
    if (this.#hadConflict) {
      this.#hadConflict = false;
      const footprint = this.#readWriteSet(session.keys(), names);
      const priority = this.#shard.retryPriorities.take(footprint, WATCH_IDLE_MS_MAX);
      const { context } = session;
      await priority?.begun;
      if (context.isAbandoned) return priority?.end();
      this.#priority = priority;
    }
    for (let n = 0; n < WATCH_WAITS_MAX && this.isInFlight(session.keys(), names); n++) {
      await this.#shard.tipDurable().catch(() => {});
    }
  }

  /** Starts watching keys for changes after their newest state. */
  add(keys: KeyOperationContext, names: readonly Key[]): void {
    this.#checkRoom(names);
    const { tip } = this.#shard;
    const { space } = keys;
    const ranges: WatchedRange[] = [];
    for (const key of new Set(names)) {
      const wasThere = findLiveKeyHeader(tip, keys, key) !== undefined;
      this.#keys.push({ space, key, wasThere });
      // Do not watch the rows of an already expired key, because its removal must not count as a
      // change.
      if (wasThere || tip.get(space.header(key)) === undefined) {
        for (const { start, end } of watchedRowsOfKey(space, key))
          ranges.push({ start, end, isEmpty: !wasThere });
      }
    }
    this.#rows.push(this.#shard.watched.watch(ranges));
  }

  /**
   * Works like prepare() and the session's watch() for many keys. Each key is watched from its slice
   * on, which is early enough, because the client reads it only after the reply.
   */
  async addInSlices(
    session: WatchingSession & { watch(names: readonly Key[]): void },
    names: readonly Key[],
    nextSlice: () => Promise<void>,
  ): Promise<void> {
    this.#checkRoom(names);
    const { context } = session;
    const distinct = [...new Set(names)];
    // Only one slice waits for the disk, because under load all of them would. The session's watch()
    // delays the reply for the writes that are still in flight.
    let hasWaited = this.#hadConflict;
    // The retry priority must cover all keys.
    if (this.#hadConflict) await this.#waitForKeys(session, distinct);
    for (let at = 0; at < distinct.length; at += WATCHED_KEYS_PER_SLICE) {
      await nextSlice();
      const some = distinct.slice(at, at + WATCHED_KEYS_PER_SLICE);
      const ready = hasWaited || context.isAbandoned ? undefined : this.prepare(session, some);
      hasWaited ||= ready !== undefined;
      if (ready !== undefined) await ready;
      // Nothing would end the watches of a client that has left.
      if (context.isAbandoned) return;
      session.watch(some);
    }
  }

  #checkRoom(names: readonly Key[]): void {
    if (this.#keys.length + names.length <= KEYS_MAX) return;
    throw new CronosError("TOO_LARGE", `WATCH must be given at most ${KEYS_MAX} keys`);
  }

  /** Returns the rows that a transaction watching these keys is assumed to read and write. */
  #readWriteSet(keys: KeyOperationContext, names: readonly Key[]): ReadWriteSet {
    const area = new KeyRangeSet();
    for (const key of names) {
      for (const { start, end } of watchedRowsOfKey(keys.space, key)) area.deleteRange(start, end);
    }
    return { reads: area, writes: area };
  }

  /** Returns true if the keys have writes that are not durable yet, which reads may not show. */
  isInFlight(keys: KeyOperationContext, names: readonly Key[]): boolean {
    const { pending, tip, durable } = this.#shard;
    if (pending === undefined) return false;
    return names.some((key) => {
      const row = keys.space.header(key);
      const newest = tip.get(row);
      const shown = durable.get(row);
      if (newest === undefined || shown === undefined) return newest !== shown;
      // Treat any key with element rows as changed, because they can change while its header stays
      // the same.
      if (keyTypeInfoOfHeader(newest).rowsBy !== undefined) return true;
      return newest !== shown && Buffer.compare(newest, shown) !== 0;
    });
  }

  /** Returns true if any watched key has been written or has expired. */
  haveChanged({ now, watcher }: Omit<KeyOperationContext, "space">): boolean {
    if (this.#rows.some(({ isTouched }) => isTouched)) return true;
    return this.#keys.some(({ space, key, wasThere }) => {
      const row = findLiveKeyHeader(this.#shard.tip, { space, now, watcher }, key);
      return (row !== undefined) !== wasThere;
    });
  }

  /** Like haveChanged(), but a conflict also gives the session's next WATCH retry priority. */
  checkConflict(at: Omit<KeyOperationContext, "space">): boolean {
    this.#hadConflict = this.size > 0 && this.haveChanged(at);
    return this.#hadConflict;
  }

  /** Stops watching all keys and releases the retry priority. */
  clear(): void {
    if (this.#keys.length > 0) {
      for (const rows of this.#rows.splice(0)) rows.close();
      this.#keys = [];
    }
    this.#priority?.end();
    this.#priority = undefined;
  }

  /** Like clear(), but also forgets an earlier conflict. */
  reset(): void {
    this.#hadConflict = false;
    this.clear();
  }
}
