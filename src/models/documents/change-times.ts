/**
 * Records when each bucket was last changed while it was not watched. After a restart, these rows
 * show whether a change feed that starts in the past would miss changes. A row is written at most
 * once per millisecond.
 *
 *   row key after the kind (7)       value
 *   a scope, UTF-8                   u48: the time plus 1
 *   00                               u48: the time plus 1, for every scope without a later time
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { keyBytesMax } from "../../store/base-tree.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { WatchedScope } from "./change-scope.ts";
import { nextCatalogIdKey, rowRangeOfPrefix, watchedScopesKey } from "./rows.ts";

/** The maximum number of rows. Beyond it, they are replaced by a single time for all scopes. */
export const CHANGE_TIME_ROWS_MAX = 10_000;
/**
 * When a scope is added, rows of this age are folded into the time for all scopes, so that the rows
 * of dropped buckets do not stay. A database with fewer than FOLDED_FROM_ROWS rows keeps them all.
 */
export const CHANGE_TIME_AGE_MS_MAX = 30 * 24 * 3_600_000;
const FOLDED_FROM_ROWS = 16;
const FOLDED_ROWS_MAX = 100;
const FOLD_INTERVAL_MS = 3_600_000;
const TIME_BYTES = 6;
const allKey: Key = `${watchedScopesKey}\0`;
const { end } = rowRangeOfPrefix(watchedScopesKey);

/**
 * Returns the last-change time to assume for all scopes if none is stored. `newestAt` is the time
 * of the last log record.
 */
export function fallbackLastChangeTime(view: ReadView, newestAt: number): number {
  // Return -1 (never changed) if the database never had a bucket, because it has no history to
  // lose.
  return view.get(nextCatalogIdKey) === undefined ? -1 : newestAt;
}

export class LastChangeTimes {
  readonly #times = new Map<WatchedScope, number>();
  /** The scopes whose rows the running operation has written. */
  readonly #noted = new Set<WatchedScope>();
  #all: number;
  #isAllStored = false;
  #foldNotBefore = 0;

  /** Reads all rows. */
  constructor(view: ReadView, untracked: number) {
    this.#all = untracked;
    for (const [row, value] of view.range(allKey, end)) {
      const time = asBuffer(value).readUIntLE(0, TIME_BYTES) - 1;
      if (row === allKey) {
        this.#all = time;
        this.#isAllStored = true;
      } else this.#times.set(keyToBytes(row.slice(watchedScopesKey.length)).toString(), time);
    }
  }

  /** The last-change time of scopes that have no row of their own, in Unix ms, or -1 if none. */
  get defaultTime(): number {
    return this.#all;
  }

  get byScope(): ReadonlyMap<WatchedScope, number> {
    return this.#times;
  }

  /**
   * Records a change in the scope `changed` at the current time. The empty scope covers all
   * buckets.
   */
  note(tx: Transaction, changed: WatchedScope): void {
    const { now } = tx;
    if (this.#times.get(changed) === now || this.#noted.has(changed) || this.#noted.has("")) return;
    const row = rowOf(changed);
    if (changed === "" || row.length > keyBytesMax || this.#times.size >= CHANGE_TIME_ROWS_MAX) {
      if (this.#times.size > 0) tx.deleteRange(allKey, end);
      this.#putAll(tx, now);
      this.#markNoted(tx, "", () => this.#times.clear());
      return;
    }
    if (!this.#isAllStored) this.#putAll(tx, this.#all);
    if (!this.#times.has(changed)) this.#foldOld(tx);
    put(tx, row, now);
    this.#markNoted(tx, changed, () => this.#times.set(changed, now));
  }

  #markNoted(tx: Transaction, scope: WatchedScope, apply: () => void): void {
    this.#noted.add(scope);
    tx.onUndone(() => this.#noted.delete(scope));
    tx.onApplied(() => {
      this.#noted.delete(scope);
      apply();
    });
  }

  #foldOld(tx: Transaction): void {
    const { now } = tx;
    if (this.#times.size < FOLDED_FROM_ROWS || now < this.#foldNotBefore) return;
    const old = [...this.#times]
      .filter(([scope, time]) => time < now - CHANGE_TIME_AGE_MS_MAX && !this.#noted.has(scope))
      .slice(0, FOLDED_ROWS_MAX);
    if (old.length < FOLDED_ROWS_MAX) this.#foldNotBefore = now + FOLD_INTERVAL_MS;
    if (old.length === 0) return;
    this.#putAll(tx, Math.max(this.#all, ...old.map(([, time]) => time)));
    for (const [scope] of old) tx.delete(rowOf(scope));
    tx.onApplied(() => {
      for (const [scope, time] of old)
        if (this.#times.get(scope) === time) this.#times.delete(scope);
    });
  }

  #putAll(tx: Transaction, time: number): void {
    const before = [this.#all, this.#isAllStored] as const;
    put(tx, allKey, time);
    // Update immediately, so that a later note() in this operation does not write the older time
    // again.
    this.#all = time;
    this.#isAllStored = true;
    tx.onUndone(() => ([this.#all, this.#isAllStored] = before));
  }
}

function rowOf(scope: WatchedScope): Key {
  return watchedScopesKey + keyFromBytes(Buffer.from(scope));
}

function put(tx: Transaction, row: Key, time: number): void {
  tx.reserve(row, TIME_BYTES).writeUIntLE(time + 1, 0, TIME_BYTES);
  // Allow this row to use reserved disk space, so that it does not block deletes on a full disk.
  tx.useReserve(row.length + TIME_BYTES);
}
