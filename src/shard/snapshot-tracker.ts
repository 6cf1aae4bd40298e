/**
 * Tracks open snapshots and the disk space that they pin. While a snapshot is open, the base tree
 * cannot reuse the pages that it replaces. Its files then grow by about the amount that is written,
 * and never shrink. So a snapshot is aborted if it pins more than SNAPSHOT_PINNED_BYTES_MAX, or if
 * it pins the most when the disk is almost full (disk-reserve.ts).
 *
 *   held ──┬── release() ──> released
 *          └── end() ──> aborted: the owner is notified, reads throw ── release() ──> released
 *
 * Scans are closed with their snapshot, because an unfinished scan would pin the same pages.
 */
import { assert } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import type { Clock } from "../ports/clock.ts";
import type {
  RangeScanOptions,
  ReadView,
  Row,
  Snapshot,
  TreeSnapshot,
} from "../store/base-tree.ts";

/**
 * The most disk space that one snapshot may keep from being reused. Small writes at full speed need
 * at least 30 s to reach it.
 */
export const SNAPSHOT_PINNED_BYTES_MAX = 1024 * 1024 * 1024;

export interface OpenSnapshotStats {
  /** The age of the oldest snapshot. */
  readonly ageMs: number;
  /** The most disk space that any one snapshot keeps from being reused. */
  readonly pinnedBytes: number;
}

export interface SnapshotTrackerOptions {
  readonly clock: Clock;
  readonly pinnedBytesMax?: number | undefined;
  /** Called when a snapshot is aborted. */
  readonly onEnded?: ((why: CronosError) => void) | undefined;
}

/**
 * Notifies a transaction that its snapshot was aborted. Other readers get the error on their next
 * read.
 */
type OnEnd = (why: CronosError) => void;

export class SnapshotTracker {
  readonly #options: SnapshotTrackerOptions;
  /** The open snapshots, oldest first. */
  readonly #held = new Set<HeldSnapshot>();

  constructor(options: SnapshotTrackerOptions) {
    this.#options = options;
  }

  /** Takes ownership of a snapshot and tracks it. Only transactions pass `onEnd`. */
  hold(view: TreeSnapshot, onEnd?: OnEnd): Snapshot {
    const takenAt = this.#options.clock.monotonic();
    const snapshot: HeldSnapshot = new HeldSnapshot(view, {
      takenAt,
      onEnd,
      onRelease: () => this.#held.delete(snapshot),
    });
    this.#held.add(snapshot);
    return snapshot;
  }

  get stats(): OpenSnapshotStats {
    const [oldest] = this.#held;
    return {
      ageMs: oldest === undefined ? 0 : this.#ageOf(oldest),
      pinnedBytes: this.#largest()?.pinnedBytes ?? 0,
    };
  }

  /** Returns by how much the disk space that snapshots pin has grown since the last call. */
  takeGrowth(): number {
    let grown = 0;
    for (const snapshot of this.#held) {
      const { pinnedBytes } = snapshot;
      grown = Math.max(grown, pinnedBytes - snapshot.reportedBytes);
      snapshot.reportedBytes = pinnedBytes;
    }
    return grown;
  }

  /**
   * Aborts the snapshots that keep more than `pinnedBytesMax` of disk space from being reused. Call
   * this during a flush.
   */
  abortTooLarge(): void {
    const { pinnedBytesMax = SNAPSHOT_PINNED_BYTES_MAX } = this.#options;
    while (this.stats.pinnedBytes > pinnedBytesMax) this.abortLargest("");
  }

  /**
   * Aborts the snapshot that keeps the most disk space from being reused, or returns false if none
   * keeps any. `state` describes the disk in the error message.
   */
  abortLargest(state: string): boolean {
    const largest = this.#largest();
    if (largest === undefined) return false;
    const why = this.#abortError(largest, state);
    largest.end(why);
    this.#options.onEnded?.(why);
    return true;
  }

  #largest(): HeldSnapshot | undefined {
    let largest: HeldSnapshot | undefined;
    let pinned = 0;
    for (const snapshot of this.#held) {
      const { pinnedBytes } = snapshot;
      if (pinnedBytes <= pinned) continue;
      largest = snapshot;
      pinned = pinnedBytes;
    }
    return largest;
  }

  #ageOf({ takenAt }: HeldSnapshot): number {
    return Math.floor(this.#options.clock.monotonic() - takenAt);
  }

  #abortError(snapshot: HeldSnapshot, state: string): CronosError {
    const { pinnedBytes, isOfTransaction } = snapshot;
    const ageMs = this.#ageOf(snapshot);
    const age = Math.ceil(ageMs / 1000);
    const size = Math.ceil(pinnedBytes / 2 ** 20);
    const cost = `its snapshot is ${age} s old and prevents the reuse of ${size} MB of disk space${state}`;
    const details = { ageMs, pinnedBytes };
    if (!isOfTransaction) {
      const advice = "read less at a time, or consume the result faster";
      return new CronosError("OVERLOADED", `Read was aborted: ${cost}; ${advice}`, { details });
    }
    const advice = "run it again, and end it sooner";
    return new CronosError("CONFLICT", `Transaction is too old: ${cost}; ${advice}`, {
      details: { ...details, reason: "pins" },
    });
  }
}

interface Holding {
  readonly takenAt: number;
  readonly onEnd: OnEnd | undefined;
  readonly onRelease: () => void;
}

class HeldSnapshot implements Snapshot {
  readonly takenAt: number;
  /** The value of `pinnedBytes` at the last takeGrowth(). */
  reportedBytes = 0;
  #view: TreeSnapshot | undefined;
  readonly #holding: Holding;
  #endedBy: CronosError | undefined;
  readonly #scans = new Set<HeldRows>();

  constructor(view: TreeSnapshot, holding: Holding) {
    this.takenAt = holding.takenAt;
    this.#view = view;
    this.#holding = holding;
  }

  get isOfTransaction(): boolean {
    return this.#holding.onEnd !== undefined;
  }

  get pinnedBytes(): number {
    return this.#view?.pinnedBytes ?? 0;
  }

  get(key: Key): Uint8Array | undefined {
    return this.held().get(key);
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    return new HeldRows(this, this.#scans, this.held().range(start, end, options));
  }

  /** Returns the underlying view. Throws if the snapshot was aborted. */
  held(): ReadView {
    if (this.#endedBy !== undefined) throw this.#endedBy;
    assert(this.#view !== undefined, "Snapshot must not be read after its release");
    return this.#view;
  }

  end(why: CronosError): void {
    this.#endedBy = why;
    this.release();
    this.#holding.onEnd?.(why);
  }

  release(): void {
    const view = this.#view;
    if (view === undefined) return;
    this.#view = undefined;
    for (const scan of this.#scans) scan.cut();
    view.release();
    this.#holding.onRelease();
  }
}

const finished: IteratorResult<Row, undefined> = { done: true, value: undefined };

/** A scan whose snapshot may be aborted or released before the scan has finished. */
class HeldRows implements IterableIterator<Row> {
  readonly #snapshot: HeldSnapshot;
  /** The snapshot's scans that have started and not finished. */
  readonly #running: Set<HeldRows>;
  readonly #rows: Iterator<Row>;
  /** The state is "cut" if the snapshot was closed during the scan. */
  #state: "new" | "running" | "over" | "cut" = "new";

  constructor(snapshot: HeldSnapshot, running: Set<HeldRows>, rows: Iterable<Row>) {
    this.#snapshot = snapshot;
    this.#running = running;
    this.#rows = rows[Symbol.iterator]();
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row, undefined> {
    if (this.#state === "over") return finished;
    this.#snapshot.held();
    if (this.#state === "new") {
      this.#state = "running";
      this.#running.add(this);
    }
    const step = this.#rows.next();
    if (step.done !== true) return step;
    return this.return();
  }

  return(): IteratorResult<Row, undefined> {
    this.#running.delete(this);
    this.#state = "over";
    this.#rows.return?.();
    return finished;
  }

  /**
   * Closes the scan and makes further reads throw, so that a partial result never looks complete.
   */
  cut(): void {
    this.return();
    this.#state = "cut";
  }
}
