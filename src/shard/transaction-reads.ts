/**
 * The snapshot and the read set of an interactive transaction, including conditions
 * (RowPrecondition) on rows of which only a part matters. At commit, check() verifies that all
 * reads are still valid.
 *
 * If the commit history no longer goes back to the snapshot, catchUp() compares the read rows with
 * the newest state and switches to that state. advanceSnapshot() does this in the background while
 * the transaction is in use, because old snapshots pin disk space (snapshot-tracker.ts).
 * advanceSnapshot() requires every read row to be unchanged, even rows that commit() would check
 * only in part or not at all.
 */
import { must } from "../base/assert.ts";
import { CronosError, toCronosError } from "../base/errors.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import { StepMeter } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import type { Clock } from "../ports/clock.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { PendingWrites } from "./batch.ts";
import type { ReadConflict, ReadSet, ConflictFilter } from "./commit-history.ts";
import { QueryReadTracker } from "./query-reads.ts";
import type { QueryReadSet } from "./query-reads.ts";
import { groupReads } from "./read-groups.ts";
import { ReadSetComparison } from "./read-refresh.ts";
import type { RowPrecondition, Transaction } from "./transaction.ts";
import { KeyRangeSet } from "./retry-priorities.ts";
import type { UncheckedReads } from "./unchecked-reads.ts";
import type { WriteOverlay, WriteSink } from "./write-overlay.ts";
import { nextSlice } from "../ports/scheduler.ts";

/**
 * The number of times that a commit compares its read set with a newer state before it gives up.
 */
const REFRESHES_MAX = 3;
/** Up to this many rows are simply read again at commit. Each can be a value of many megabytes. */
const FEW_ASSUMPTIONS = 16;
const GROUP_ASSUMPTIONS = 256;
/** Fewer keys and ranges are checked within about 20 ms, even if they are scattered among other writes. */
export const GROUPED_READS_MIN = 8_192;

/**
 * Consecutive conditions, which a commit can rule out together. Their smallest and largest key are
 * tracked as they are added, because the commit cannot pause.
 */
interface AssumptionGroup {
  readonly keys: Key[];
  /** The condition for each of `keys`. */
  readonly conditions: RowPrecondition[];
  first: Key;
  last: Key;
  /** Whether one of them may have to be checked even if its row is unchanged. */
  isAlwaysVisited: boolean;
}

/** The snapshot that a transaction reads, with access to the writes made since. */
export interface TransactionSnapshot {
  /** The newest record that the snapshot fully includes. */
  readonly version: LogIndex;
  view: ReadView;
  /** The writes in the snapshot that were not durable when it was taken. */
  readonly pending: PendingWrites | undefined;
  /** The monotonic time at which the snapshot was taken. */
  readonly takenAt: number;
  /**
   * Whether a flush has happened since the snapshot was taken. The snapshot then keeps replaced
   * disk pages and flushed memtables from being freed.
   */
  isBehind(): boolean;
  /** Returns a conflict if anything in the read set was written since the snapshot. */
  conflict(reads: ReadSet, isConflict?: ConflictFilter): ReadConflict | undefined;
  /** See CommitHistoryReader.suspend(). */
  suspend?(): () => void;
  /** Releases the snapshot. It must be called exactly once. */
  release(): void;
}

export interface ReadTrackerDependencies {
  readonly clock: Clock;
  /** The newest state. */
  readonly tip: ReadView;
  /**
   * Takes a snapshot of the newest state, or throws CLOSED. `onEnd` is called if the snapshot is
   * aborted.
   */
  takeSnapshot(onEnd: (why: CronosError) => void): TransactionSnapshot;
  /** Throws CLOSED if the shard is closing, after which snapshots cannot be read. */
  checkOpen(): void;
}

export interface ReadTrackerOptions {
  /** Called when the transaction's snapshot is aborted. */
  readonly onEnd: (why: CronosError) => void;
  /** The number of rows that advanceSnapshot() compares in one step. */
  readonly stepRows?: number | undefined;
}

/** The part of a range that a scan has returned so far. It grows as the scan continues. */
export interface ScannedKeyRange {
  start: Key;
  end: Key | undefined;
}

export class TransactionReadTracker implements ReadSet {
  readonly keys = new Set<Key>();
  readonly ranges: ScannedKeyRange[] = [];
  /** The rows read by queries. A write to such a row conflicts only if it affects the query. */
  readonly queries = new QueryReadTracker();
  /** The number of unfinished scans, whose read ranges can still grow. */
  scans = 0;
  /** The reads that check() ignores, if they are recorded. */
  unchecked: UncheckedReads | undefined;
  readonly #host: ReadTrackerDependencies;
  readonly #options: ReadTrackerOptions;
  #snapshot: TransactionSnapshot;
  /** All read ranges: the entries of `ranges` and the ranges that queries have read. */
  readonly #allRanges: ScannedKeyRange[] = [];
  /**
   * The conditions that are checked at commit for rows on which the transaction depends only in
   * part.
   */
  readonly #assumptionGroups: AssumptionGroup[] = [];
  /**
   * Whether the transaction must stay on its snapshot, because rows that it has read differ, or may
   * differ, in newer states.
   */
  #isPinned = false;
  #isReleased = false;
  /** Whether the commit history names every row that differs between the first read and the tip. */
  #hasFullHistory = true;
  /** The comparison that advanceSnapshot() is running, if any. */
  #comparison: ReadSetComparison | undefined;
  /** The result of prepareCheck(), and the number of keys and ranges that it covers. */
  #grouped: { readonly groups: readonly ReadSet[]; readonly count: number } | undefined;

  constructor(host: ReadTrackerDependencies, options: ReadTrackerOptions) {
    this.#host = host;
    this.#options = options;
    this.#snapshot = this.#takeSnapshot();
  }

  get snapshot(): TransactionSnapshot {
    return this.#snapshot;
  }

  /** Adds a key that was read, by the transaction itself or by a query. */
  add(key: Key, rows: QueryReadSet = this): void {
    rows.keys.add(key);
    this.#comparison?.add(key);
  }

  addRange(range: ScannedKeyRange, rows: QueryReadSet = this): void {
    rows.ranges.push(range);
    this.#allRanges.push(range);
  }

  /**
   * Keeps the transaction on its current snapshot by disabling advanceSnapshot(). This is needed
   * after a read that is not recorded in the read set, because that read cannot be compared with a
   * newer state.
   */
  pin(): void {
    this.#isPinned = true;
    this.#comparison = undefined;
  }

  get isUnused(): boolean {
    if (this.#isReleased || this.#allRanges.length > 0) return false;
    return this.#allKeys().next().done === true;
  }

  /**
   * Switches to a snapshot of the newest state and disables advanceSnapshot(). Returns false if the
   * transaction has already read something or has ended.
   */
  renew(): boolean {
    if (!this.isUnused) return false;
    const before = this.#snapshot;
    this.pin();
    this.#snapshot = this.#takeSnapshot();
    before.release();
    return true;
  }

  /**
   * Overlays committed writes of other transactions on the snapshot that renew() has taken, unless
   * the transaction has already read something or has ended.
   */
  extend(writes: WriteOverlay): void {
    if (!this.isUnused) return;
    this.#snapshot.view = writes.over(this.#snapshot.view);
    this.#hasFullHistory = false;
  }

  /** Adds a condition that the row must meet at commit, and returns its index. */
  assume(key: Key, assumption: RowPrecondition): number {
    this.#addToGroup(key, assumption);
    this.#comparison?.add(key);
    return this.#assumptionCount() - 1;
  }

  /**
   * Drops the `correct` callback of a condition, because the write that depends on it is undone.
   * Its `holds` check is kept if `isChecked`.
   */
  dropCorrection(index: number, isChecked: boolean): void {
    const { conditions } = must(this.#assumptionGroups[Math.floor(index / GROUP_ASSUMPTIONS)]);
    const condition = must(conditions[index % GROUP_ASSUMPTIONS]);
    conditions[index % GROUP_ASSUMPTIONS] = { holds: (row) => !isChecked || condition.holds(row) };
  }

  #assumptionCount(): number {
    const groups = this.#assumptionGroups;
    return Math.max(0, groups.length - 1) * GROUP_ASSUMPTIONS + (groups.at(-1)?.keys.length ?? 0);
  }

  /** Makes check() of many reads short. The transaction must have ended, so that no range grows. */
  *prepareCheck(): Steps<void> {
    const count = this.keys.size + this.ranges.length;
    if (count >= GROUPED_READS_MIN) this.#grouped = { groups: yield* groupReads(this), count };
  }

  /**
   * Throws CONFLICT if something that was read has been written since, or was undone by a failed
   * log append. Otherwise returns the function that calls the `correct` callbacks with the rows'
   * values at commit, to correct writes that were computed from older values.
   */
  check(): (tx: Transaction) => void {
    if (this.#snapshot.pending?.state === "lost") throw readOfLostWritesError();
    const conflict = this.#conflict();
    if (conflict === "too-old") {
      const state = "too much was written since it began";
      throw new CronosError("CONFLICT", `Transaction is too old: ${state}`, {
        details: { reason: "too-old" },
      });
    }
    if (conflict !== undefined) throw conflictAt(conflict.key);
    const { tip } = this.#host;
    const assumptions = this.#doubtfulAssumptions();
    const broken = assumptions.find(([key, condition]) => !condition.holds(tip.get(key)));
    if (broken !== undefined) throw conflictAt(broken[0]);
    return (tx) => {
      for (const [key, condition] of assumptions) condition.correct?.(tx, tx.get(key));
    };
  }

  /** Leaves out the rows that nobody has written, because reading many again takes long. */
  #doubtfulAssumptions(): readonly (readonly [Key, RowPrecondition])[] {
    const isAll = !this.#hasFullHistory || this.#assumptionCount() <= FEW_ASSUMPTIONS;
    const doubtful: (readonly [Key, RowPrecondition])[] = [];
    for (const group of this.#assumptionGroups) {
      const written = isAll ? undefined : this.#writtenKeys(group);
      if (written?.size === 0 && !group.isAlwaysVisited) continue;
      group.conditions.forEach((condition, at) => {
        const key = group.keys[at] as Key;
        if (
          written === undefined ||
          condition.isCheckedIfUnchanged?.() === true ||
          written.has(key)
        )
          doubtful.push([key, condition]);
      });
    }
    return doubtful;
  }

  #writtenKeys({ keys, first, last }: AssumptionGroup): ReadonlySet<Key> {
    const written = new Set<Key>();
    const bounds = { start: first, end: `${last}\0` };
    this.#snapshot.conflict({ keys, ranges: [], bounds }, (key) => {
      written.add(key);
      return false;
    });
    return written;
  }

  #addToGroup(key: Key, assumption: RowPrecondition): void {
    let group = this.#assumptionGroups.at(-1);
    if (group === undefined || group.keys.length === GROUP_ASSUMPTIONS) {
      group = { keys: [], conditions: [], first: key, last: key, isAlwaysVisited: false };
      this.#assumptionGroups.push(group);
    }
    group.keys.push(key);
    group.conditions.push(assumption);
    if (key > group.last) group.last = key;
    else if (key < group.first) group.first = key;
    if (assumption.isCheckedIfUnchanged !== undefined) group.isAlwaysVisited = true;
  }

  /**
   * Whether something in the read set was written since the snapshot, or the history is too short
   * to know.
   */
  get hasConflict(): boolean {
    return this.#conflict() !== undefined;
  }

  #conflict(): ReadConflict | undefined {
    const seen = this.#snapshot;
    const states = { before: seen.view, after: this.#host.tip };
    const grouped = this.#grouped;
    const isGrouped = grouped?.count === this.keys.size + this.ranges.length;
    for (const reads of isGrouped ? grouped.groups : [this]) {
      const conflict = seen.conflict(reads);
      if (conflict !== undefined) return conflict;
    }
    return this.queries.conflict(seen.conflict, states);
  }

  /**
   * Returns the keys and ranges that were read, so that a retry of the transaction can get priority
   * on them.
   */
  toKeySet(): KeyRangeSet {
    const area = new KeyRangeSet();
    for (const key of this.#readKeys()) area.put(key);
    for (const { start, end } of this.#allRanges) area.deleteRange(start, end);
    return area;
  }

  /** Returns a copy of `reads` with the keys that were passed to assume(). */
  withAssumedKeys(reads: KeyRangeSet): KeyRangeSet {
    const all = new KeyRangeSet(reads.toJSON());
    for (const { keys } of this.#assumptionGroups) for (const key of keys) all.put(key);
    return all;
  }

  /** Sends every key and range that the transaction depends on to `sink`, as deletions. */
  *reportTo(sink: WriteSink): Steps<void> {
    const meter = new StepMeter();
    for (const key of this.#allKeys()) {
      sink.delete(key);
      if (meter.add(key.length)) yield;
    }
    for (const { start, end } of this.#allRanges) {
      sink.deleteRange(start, end);
      if (meter.add(start.length)) yield;
    }
  }

  /**
   * Whether the snapshot is older than the commit history, so that catchUp() must run before
   * check().
   */
  get isTooOld(): boolean {
    return this.#snapshot.conflict({ keys: [], ranges: [] }) === "too-old";
  }

  /** Switches to the newest state if all read rows are unchanged, and throws CONFLICT otherwise. */
  async catchUp(): Promise<void> {
    for (let n = 0; n < REFRESHES_MAX && this.isTooOld; n++) await this.#refresh();
  }

  /** Releases the snapshot and the read set. It must be called once, when the transaction ends. */
  release(): void {
    this.#isReleased = true;
    this.pin();
    this.keys.clear();
    this.ranges.length = 0;
    this.#allRanges.length = 0;
    this.#grouped = undefined;
    this.queries.clear();
    this.unchecked = undefined;
    this.#assumptionGroups.length = 0;
    this.#snapshot.release();
  }

  /**
   * Switches to the newest state if the snapshot is at least `leastAgeMs` old and all read rows are
   * unchanged. The transaction stays usable in the meantime. If a snapshot cannot be read or its
   * writes are lost, this throws and changes nothing.
   */
  async advanceSnapshot(leastAgeMs: number): Promise<void> {
    const before = this.#snapshot;
    const ageMs = this.#host.clock.monotonic() - before.takenAt;
    if (this.#isPinned || this.scans > 0 || this.#comparison !== undefined) return;
    if (!before.isBehind() || ageMs < leastAgeMs) return;
    const after = this.#takeSnapshot();
    const comparison = new ReadSetComparison({
      keys: this.#allKeys(),
      ranges: this.#allRanges,
      before: before.view,
      after: after.view,
      conflict: (reads) => before.conflict(reads),
      stepRows: this.#options.stepRows,
    });
    this.#comparison = comparison;
    // Give up if the transaction ends, pins its snapshot or starts a scan in the meantime.
    const shouldContinue = () => this.#comparison === comparison && this.scans === 0;
    try {
      // Wait until the new snapshot's data is durable before switching to it. Otherwise a failed
      // append of unrelated writes would abort this transaction.
      await after.pending?.settled;
      while (shouldContinue() && !comparison.isDone) {
        if (comparison.step() !== undefined) this.pin();
        else if (!comparison.isDone) await this.#pause();
      }
      if (!shouldContinue()) return;
      this.#snapshot = after;
    } finally {
      if (this.#comparison === comparison) this.#comparison = undefined;
      (this.#snapshot === after ? before : after).release();
    }
  }

  /** Yields every key that was read individually, including the keys passed to assume(). */
  *#allKeys(): IterableIterator<Key> {
    yield* this.#readKeys();
    for (const { keys } of this.#assumptionGroups) yield* keys;
  }

  *#readKeys(): IterableIterator<Key> {
    yield* this.keys;
    yield* this.queries.keys();
  }

  #takeSnapshot(): TransactionSnapshot {
    const state: TransactionSnapshot = this.#host.takeSnapshot((why) => {
      if (this.#snapshot === state) this.#options.onEnd(why);
    });
    return state;
  }

  #pause(): Promise<void> {
    return nextSlice(this.#host.clock);
  }

  async #refresh(): Promise<void> {
    const before = this.#snapshot;
    const after = this.#takeSnapshot();
    try {
      const reads = { keys: this.#readKeys(), ranges: this.#allRanges };
      const states = { before: before.view, after: after.view };
      const comparison = new ReadSetComparison({ ...reads, ...states });
      while (!comparison.isDone) {
        const key = comparison.step();
        if (key !== undefined) throw conflictAt(key);
        if (comparison.isDone) break;
        await this.#pause();
        this.#host.checkOpen();
      }
    } catch (error) {
      after.release();
      throw error;
    }
    this.#snapshot = after;
    this.#hasFullHistory = false;
    before.release();
  }
}

/** Returns the error for a transaction that has read writes which a failed append then lost. */
export function readOfLostWritesError(cause?: unknown): CronosError {
  const why = cause === undefined ? "" : `: ${toCronosError(cause).message}`;
  return new CronosError("CONFLICT", `Transaction read data that was lost${why}`, {
    cause,
    details: { reason: "lost" },
  });
}

function conflictAt(key: Key): CronosError {
  const hex = Buffer.from(key, "latin1").toString("hex");
  return new CronosError("CONFLICT", `Transaction conflicts with another one: key ${hex}`, {
    details: { key },
  });
}
