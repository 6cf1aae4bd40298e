/**
 * What an interactive transaction reads: a state of the rows, which of them it has seen, and of
 * some only what matters. check() tells at commit whether all of that is still so.
 *
 * The history of commits may not go back to that state any more. catchUp() then compares what was
 * read in it and in the newest one, and goes on with that. moveOn() does so in good time, while the
 * transaction is being used, since an old state costs much (held-snapshots.ts). All that was read
 * is then as it is in the newer state, also rows of which commit() checks only a part, or nothing.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { Clock } from "../ports/clock.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { Pending } from "./batch.ts";
import type { Conflict, ReadSet, WriteTest } from "./commit-history.ts";
import { QueryReads } from "./query-reads.ts";
import type { QueryRows } from "./query-reads.ts";
import { ReadComparison } from "./read-refresh.ts";
import type { Assumption, Transaction } from "./transaction.ts";
import { Area } from "./turns.ts";
import type { WriteOverlay, WriteSink } from "./write-overlay.ts";

/** How often a read set is compared anew before a commit gives up: each time takes less long. */
const REFRESHES_MAX = 3;

/** A state that a transaction reads. */
export interface SeenState {
  /** The newest record that is in it as a whole. */
  readonly version: LogIndex;
  view: ReadView;
  /** What of it was not durable when it was taken. */
  readonly pending: Pending | undefined;
  /** When it was taken: monotonic time. */
  readonly takenAt: number;
  /** The base tree was written to since: now it costs something. */
  readonly isBehind: boolean;
  /** What in the read set was written since. */
  conflict(reads: ReadSet, isConflict?: WriteTest): Conflict | undefined;
  /** To be called once: it is not read any more. */
  release(): void;
}

export interface ReadsHost {
  readonly clock: Clock;
  /** The newest state. */
  readonly tip: ReadView;
  /**
   * The newest state, kept as it is, or until `onEnd` is told why it cannot be kept. Throws CLOSED.
   */
  see(onEnd: (why: CronosError) => void): SeenState;
  /** Throws CLOSED when the states that were seen can soon be read no more. */
  checkOpen(): void;
}

export interface ReadsOptions {
  /** Told when the state that is read cannot be kept. */
  readonly onEnd: (why: CronosError) => void;
  /** See ComparedReads. */
  readonly stepRows?: number | undefined;
}

/** A part of a scan that was seen: it grows while the scan goes on. */
export interface ReadRange {
  start: Key;
  end: Key | undefined;
}

export class TransactionReads implements ReadSet {
  readonly keys = new Set<Key>();
  readonly ranges: ReadRange[] = [];
  /** Rows of which not every write is a conflict. */
  readonly queries = new QueryReads();
  /** Scans that have not ended: their ranges grow. */
  scans = 0;
  readonly #host: ReadsHost;
  readonly #options: ReadsOptions;
  #seen: SeenState;
  /** `ranges` and those of the queries. */
  readonly #allRanges: ReadRange[] = [];
  /** Rows of which only a part matters. */
  readonly #assumptions: (readonly [Key, Assumption])[] = [];
  /** What was read is not the same in newer states, or that cannot be told. */
  #mustStay = false;
  #isReleased = false;
  /** moveOn() is at work. */
  #comparison: ReadComparison | undefined;

  constructor(host: ReadsHost, options: ReadsOptions) {
    this.#host = host;
    this.#options = options;
    this.#seen = this.#see();
  }

  get seen(): SeenState {
    return this.#seen;
  }

  /** Adds a key that was read, by the transaction itself or by a query. */
  add(key: Key, rows: QueryRows = this): void {
    rows.keys.add(key);
    this.#comparison?.add(key);
  }

  addRange(range: ReadRange, rows: QueryRows = this): void {
    rows.ranges.push(range);
    this.#allRanges.push(range);
  }

  /** moveOn() changes nothing any more: what was read may not be in the read set. */
  stay(): void {
    this.#mustStay = true;
    this.#comparison = undefined;
  }

  get #isUnused(): boolean {
    if (this.#isReleased || this.#allRanges.length > 0) return false;
    return this.#shownKeys().next().done === true;
  }

  /** Takes the newest state, and never moves on from it. False: it was read or released already. */
  renew(): boolean {
    if (!this.#isUnused) return false;
    const before = this.#seen;
    this.stay();
    this.#seen = this.#see();
    before.release();
    return true;
  }

  /** Adds committed writes of others to a renewed state, unless it was read or released already. */
  extend(writes: WriteOverlay): void {
    if (this.#isUnused) this.#seen.view = writes.over(this.#seen.view);
  }

  /** Adds one. The result is for when its write is taken back: only `holds` is left of it. */
  assume(key: Key, assumption: Assumption): (holds?: Assumption["holds"]) => void {
    const at = this.#assumptions.push([key, assumption]) - 1;
    this.#comparison?.add(key);
    return (holds = () => true) => {
      this.#assumptions[at] = [key, { holds }];
    };
  }

  /** Makes up for what is there instead of what was assumed. */
  mend(tx: Transaction): void {
    for (const [key, { mend }] of this.#assumptions) mend?.(tx, tx.get(key));
  }

  /** Throws CONFLICT when something that was read has been written since, or was lost. */
  check(): void {
    if (this.#seen.pending?.state === "lost") throw lostReads();
    const conflict = this.#conflict();
    if (conflict === "too-old") {
      const state = "too much was written since it began";
      throw new CronosError("CONFLICT", `Transaction is too old: ${state}`, {
        details: { reason: "too-old" },
      });
    }
    if (conflict !== undefined) throw conflictAt(conflict.key);
    const { tip } = this.#host;
    const broken = this.#assumptions.find(([key, { holds }]) => !holds(tip.get(key)));
    if (broken !== undefined) throw conflictAt(broken[0]);
  }

  /** Whether something in the read set was written since, or that is not known. */
  get hasConflict(): boolean {
    return this.#conflict() !== undefined;
  }

  #conflict(): Conflict | undefined {
    const seen = this.#seen;
    const states = { before: seen.view, after: this.#host.tip };
    return seen.conflict(this) ?? this.queries.conflict(seen.conflict, states);
  }

  /** The read set, for a turn. */
  area(): Area {
    const area = new Area();
    for (const key of this.#readKeys()) area.put(key);
    for (const { start, end } of this.#allRanges) area.deleteRange(start, end);
    return area;
  }

  /** All that it rests on, as if it were deleted. */
  show(sink: WriteSink): void {
    for (const key of this.#shownKeys()) sink.delete(key);
    for (const { start, end } of this.#allRanges) sink.deleteRange(start, end);
  }

  /** Whether check() cannot tell before catchUp(). */
  get isTooOld(): boolean {
    return this.#seen.conflict({ keys: [], ranges: [] }) === "too-old";
  }

  /** Goes on with the newest state if all that was read is there as it was; or throws CONFLICT. */
  async catchUp(): Promise<void> {
    for (let n = 0; n < REFRESHES_MAX && this.isTooOld; n++) await this.#refresh();
  }

  /** To be called once, at the end. */
  release(): void {
    this.#isReleased = true;
    this.stay();
    this.keys.clear();
    this.ranges.length = 0;
    this.#allRanges.length = 0;
    this.queries.clear();
    this.#assumptions.length = 0;
    this.#seen.release();
  }

  /**
   * Goes on with the newest state if the one that is read is so old, and all that was read is there
   * as it was. The transaction can be used meanwhile. Throws when one of the states cannot be read,
   * or was lost: then all is as before.
   */
  async moveOn(leastAgeMs: number): Promise<void> {
    const before = this.#seen;
    const ageMs = this.#host.clock.monotonic() - before.takenAt;
    if (this.#mustStay || this.scans > 0 || this.#comparison !== undefined) return;
    if (!before.isBehind || ageMs < leastAgeMs) return;
    const after = this.#see();
    const comparison = new ReadComparison({
      keys: this.#shownKeys(),
      ranges: this.#allRanges,
      before: before.view,
      after: after.view,
      conflict: (reads) => before.conflict(reads),
      stepRows: this.#options.stepRows,
    });
    this.#comparison = comparison;
    // Or else it was ended or committed, or has read something that must stay.
    const goesOn = () => this.#comparison === comparison && this.scans === 0;
    try {
      // What may still be lost is no reason to end a transaction that did not ask for it.
      await after.pending?.settled;
      while (goesOn() && !comparison.isDone) {
        if (comparison.step() !== undefined) this.stay();
        else if (!comparison.isDone) await this.#pause();
      }
      if (!goesOn()) return;
      this.#seen = after;
    } finally {
      if (this.#comparison === comparison) this.#comparison = undefined;
      (this.#seen === after ? before : after).release();
    }
  }

  /** Every key that was read alone. A change of a row is seen even where only a part matters. */
  *#shownKeys(): IterableIterator<Key> {
    yield* this.#readKeys();
    for (const [key] of this.#assumptions) yield key;
  }

  *#readKeys(): IterableIterator<Key> {
    yield* this.keys;
    yield* this.queries.keys();
  }

  #see(): SeenState {
    const state: SeenState = this.#host.see((why) => {
      if (this.#seen === state) this.#options.onEnd(why);
    });
    return state;
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#host.clock.soon(resolve));
  }

  async #refresh(): Promise<void> {
    const before = this.#seen;
    const after = this.#see();
    try {
      const reads = { keys: this.#readKeys(), ranges: this.#allRanges };
      const states = { before: before.view, after: after.view };
      const comparison = new ReadComparison({ ...reads, ...states });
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
    this.#seen = after;
    before.release();
  }
}

/** What a transaction read was never durable: nothing that follows from it may stay. */
export function lostReads(cause?: unknown): CronosError {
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
