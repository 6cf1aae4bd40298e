/**
 * Reads the bucket names of new changes once for all open feeds of a log, so that a feed is woken
 * only for the changes of its scope, and skips the others.
 *
 * Each feed has a *subscription* with ranges of change numbers. Invariant: every change of its scope
 * that the feed has not read is in one of these ranges, or has not been scanned. A range may also
 * contain other changes. Only durable changes are scanned, so lost writes do not affect the ranges.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import {
  changesInRow,
  isSameKindAndBucket,
  representativeChange,
} from "../../models/documents/change-chunks.ts";
import {
  encodeWatchedScope,
  enclosingScopes,
  isScopeAffected,
} from "../../models/documents/change-scope.ts";
import type { QualifiedBucketName, WatchedScope } from "../../models/documents/change-scope.ts";
import {
  bucketsOfStoredChange,
  isStoredMarker,
  firstChangeNumberInRow,
  nextChangeNumber,
  oldestChangeNumber,
  readChangesFrom,
} from "../../models/documents/changes.ts";
import type { NumberedChange } from "../../models/documents/changes.ts";
import { changeNumberOfRowKey } from "../../models/documents/rows.ts";
import type { ChangeLogRows } from "../../models/documents/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { ChangeFeedNotifier } from "./change-feed-notifier.ts";

/** A step of a scan or a read ends after this many changes, or this many bytes. */
export const STEP_CHANGES = 500;
export const STEP_BYTES = 1024 * 1024;
/** A subscription with this many ranges extends its last one instead. */
const RANGES_MAX = 64;
/** Reading a gap of this many changes costs about as much as a search for its end. */
const JOINED_GAP_MAX = 4;

/** The numbers from `from` up to, but not including, `to`. */
interface NumberRange {
  readonly from: number;
  readonly to: number;
}

/** Ends the waits of a feed whose position is below a number. */
type WakeFeed = (below: number) => void;

export class ChangeScanner {
  readonly #shard: Shard;
  readonly #signal: ChangeFeedNotifier;
  /** The logs that have subscriptions, by their first key. */
  readonly #logs = new Map<Key, ScannedLog>();

  constructor(shard: Shard, signal: ChangeFeedNotifier) {
    this.#shard = shard;
    this.#signal = signal;
  }

  /** `wake` is called when the scope may have new changes. */
  subscribe(rows: ChangeLogRows, scope: WatchedScope, wake: WakeFeed): ChangeSubscription {
    const log = getOrCreate(this.#logs, rows.start, () => {
      const onUnused = (): void => void this.#logs.delete(rows.start);
      return new ScannedLog(rows, { shard: this.#shard, signal: this.#signal, onUnused });
    });
    return new ChangeSubscription(log, scope, wake);
  }

  /** Called when changes of the log have become durable. */
  stored(rows: ChangeLogRows): void {
    const log = this.#logs.get(rows.start);
    if (log !== undefined) this.#signal.runSoon(log.catchUp);
  }

  /**
   * Lets the waiting feeds skip what was pruned. Otherwise they could not continue from their
   * positions if the log moved to another shard.
   */
  pruned(rows: ChangeLogRows): void {
    this.#logs.get(rows.start)?.wakeFeeds(oldestChangeNumber(this.#shard.tip, rows));
  }
}

interface ScannedLogDependencies {
  readonly shard: Shard;
  readonly signal: ChangeFeedNotifier;
  readonly onUnused: () => void;
}

class ScannedLog {
  readonly rows: ChangeLogRows;
  /** The number of the first change that has not been scanned. */
  next: number;
  readonly #deps: ScannedLogDependencies;
  readonly #subscriptions = new Map<WatchedScope, Set<ChangeSubscription>>();

  constructor(rows: ChangeLogRows, deps: ScannedLogDependencies) {
    this.rows = rows;
    this.#deps = deps;
    this.next = nextChangeNumber(deps.shard.durable, rows);
  }

  add(scope: WatchedScope, subscription: ChangeSubscription): void {
    getOrCreate(this.#subscriptions, scope, () => new Set()).add(subscription);
  }

  remove(scope: WatchedScope, subscription: ChangeSubscription): void {
    const ofScope = this.#subscriptions.get(scope);
    if (ofScope?.delete(subscription) !== true) return;
    if (ofScope.size === 0) this.#subscriptions.delete(scope);
    if (this.#subscriptions.size === 0) this.#deps.onUnused();
  }

  readonly catchUp = (): void => {
    const { shard, signal } = this.#deps;
    if (signal.isClosed || this.#subscriptions.size === 0) return;
    try {
      const view = shard.current;
      this.scanStep(view);
      if (this.next < nextChangeNumber(view, this.rows)) signal.runSoon(this.catchUp);
    } catch {
      // Each feed repeats the scan, and reports the error to its client.
      this.wakeFeeds(Infinity);
    }
  };

  wakeFeeds(below: number): void {
    for (const ofScope of this.#subscriptions.values())
      for (const each of ofScope) each.wake(below);
  }

  /** Scans the next changes, and returns their number. */
  scanStep(view: ReadView): number {
    const { rows } = this;
    const end = nextChangeNumber(view, rows);
    if (this.next >= end) return 0;
    let { next } = this;
    const found = new Map<WatchedScope, NumberRange[]>();
    const note = (scopes: Iterable<WatchedScope>, range: NumberRange): void => {
      for (const scope of scopes) {
        const ranges = getOrCreate(found, scope, () => []);
        appendRange(ranges, range);
      }
    };
    // Decoding the names takes most of the time, and consecutive changes usually share them.
    let last: { readonly change: Buffer; readonly scopes: readonly WatchedScope[] } | undefined;
    const noteChange = (change: Buffer, range: NumberRange): void => {
      if (last === undefined || !isSameKindAndBucket(change, last.change)) {
        const scopes = bucketsOfStoredChange(change).flatMap((name) =>
          this.#scopesOf(name, change),
        );
        last = { change, scopes: scopes.filter((scope) => this.#subscriptions.has(scope)) };
      }
      note(last.scopes, range);
    };
    // Changes that were pruned before the scan may have belonged to any scope.
    const noteMissing = (to: number): void => {
      if (next < to) note(this.#subscriptions.keys(), { from: next, to });
    };
    let count = 0;
    let bytes = 0;
    const isFull = (): boolean => count >= STEP_CHANGES || bytes >= STEP_BYTES;
    for (const [key, value] of view.range(rows.keyOf(next), rows.end)) {
      const row = asBuffer(value);
      const from = firstChangeNumberInRow(key, row);
      noteMissing(from);
      next = changeNumberOfRowKey(key) + 1;
      const common = representativeChange(row);
      if (common !== undefined) noteChange(common, { from, to: next });
      else
        for (const [at, change] of changesInRow(row).entries())
          noteChange(change, { from: from + at, to: from + at + 1 });
      count += next - from;
      bytes += row.length;
      if (isFull()) break;
    }
    if (!isFull()) noteMissing(end);
    this.next = isFull() ? next : end;
    for (const [scope, ranges] of found)
      for (const each of this.#subscriptions.get(scope) ?? []) each.add(ranges);
    return count;
  }

  #scopesOf({ namespace, bucket }: QualifiedBucketName, change: Buffer): readonly WatchedScope[] {
    const changed = encodeWatchedScope(namespace, bucket);
    if (isStoredMarker(change)) return [bucket === "" ? namespace : changed];
    if (bucket !== "") return enclosingScopes(changed);
    return [...this.#subscriptions.keys()].filter((scope) => isScopeAffected(scope, changed));
  }
}

export class ChangeSubscription {
  readonly wake: WakeFeed;
  readonly #log: ScannedLog;
  readonly #scope: WatchedScope;
  readonly #ranges: NumberRange[];

  constructor(log: ScannedLog, scope: WatchedScope, wake: WakeFeed) {
    this.wake = wake;
    this.#log = log;
    this.#scope = scope;
    // Nothing is known about earlier changes, which a feed reads if it starts in the past.
    this.#ranges = [{ from: 0, to: log.next }];
    log.add(scope, this);
  }

  close(): void {
    this.#log.remove(this.#scope, this);
  }

  add(ranges: readonly NumberRange[]): void {
    for (const range of ranges) appendRange(this.#ranges, range);
    this.wake(Infinity);
  }

  /** Scans one step for all feeds of the log, if the scan is behind. Returns the number of changes. */
  scanStep(view: ReadView): number {
    return this.#log.scanStep(view);
  }

  /**
   * Returns the first number from `next` on that may belong to the scope. It forgets the ranges
   * before `next`, which must therefore never decrease.
   */
  skipFrom(next: number): number {
    const ranges = this.#ranges;
    while (ranges[0] !== undefined && ranges[0].to <= next) ranges.shift();
    return Math.max(next, ranges[0]?.from ?? this.#log.next);
  }

  /** Yields the scanned changes from `first` on that may belong to the scope. */
  *read(view: ReadView, first: number): Iterable<NumberedChange> {
    let next = first;
    for (const { from, to } of this.#ranges) {
      if (to <= next) continue;
      for (const change of readChangesFrom(view, Math.max(from, next), this.#log.rows)) {
        yield change;
        next = change.number + 1;
        if (next >= to) break;
      }
    }
  }
}

/** The last range is replaced instead of changed, because subscriptions share the objects. */
function appendRange(ranges: NumberRange[], range: NumberRange): void {
  const last = ranges.at(-1);
  if (last === undefined || (ranges.length < RANGES_MAX && range.from - last.to > JOINED_GAP_MAX))
    ranges.push(range);
  else ranges[ranges.length - 1] = { from: last.from, to: range.to };
}
