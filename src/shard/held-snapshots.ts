/**
 * The snapshots that are held, and what they cost. A snapshot pins what the base tree replaces: it
 * cannot use that part of its files again, so they grow, by about all that is written meanwhile,
 * and never get smaller. So a snapshot that pins more than PINNED_BYTES_MAX is ended, and near the
 * end of the disk (disk-reserve.ts) the one that pins most.
 *
 *   held ──┬── release() ──> released
 *          └── end() ──> ended: its holder is told, reads throw why ── release() ──> released
 *
 * Scans over a snapshot end with it: one that was left half way would pin the same.
 */
import { assert } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import type { Clock } from "../ports/clock.ts";
import type { RangeOptions, ReadView, Row, Snapshot, TreeSnapshot } from "../store/base-tree.ts";

/** A snapshot may pin so much: that is half a minute and more of as many small writes as can be. */
export const PINNED_BYTES_MAX = 1024 * 1024 * 1024;

export interface HeldStats {
  /** How long ago the oldest was taken. */
  readonly ageMs: number;
  /** What the one that pins most does. */
  readonly pinnedBytes: number;
}

export interface HeldSnapshotsOptions {
  readonly clock: Clock;
  readonly pinnedBytesMax?: number | undefined;
  /** Told when one is ended. */
  readonly onEnded?: ((why: CronosError) => void) | undefined;
}

/** A transaction hears that its snapshot is ended; others notice when they read on. */
type OnEnd = (why: CronosError) => void;

export class HeldSnapshots {
  readonly #options: HeldSnapshotsOptions;
  /** Oldest first. */
  readonly #held = new Set<HeldSnapshot>();

  constructor(options: HeldSnapshotsOptions) {
    this.#options = options;
  }

  /** Takes a snapshot over. With `onEnd` it is a transaction's. */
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

  get stats(): HeldStats {
    const [oldest] = this.#held;
    return {
      ageMs: oldest === undefined ? 0 : this.#ageOf(oldest),
      pinnedBytes: this.#largest()?.pinnedBytes ?? 0,
    };
  }

  /** Ends those that pin more than they may. To be called while the base tree is written to. */
  endTooLarge(): void {
    const { pinnedBytesMax = PINNED_BYTES_MAX } = this.#options;
    while (this.stats.pinnedBytes > pinnedBytesMax) this.endLargest("");
  }

  /** Ends the one that pins most, if any pins something; `state` says why it may not go on. */
  endLargest(state: string): boolean {
    const largest = this.#largest();
    if (largest === undefined) return false;
    const why = this.#whyEnded(largest, state);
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

  #whyEnded(snapshot: HeldSnapshot, state: string): CronosError {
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

  range(start: Key, end: Key | undefined, options?: RangeOptions): Iterable<Row> {
    return new HeldRows(this, this.#scans, this.held().range(start, end, options));
  }

  /** Throws why it was ended. */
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

/** A scan of a snapshot that may end before it. */
class HeldRows implements IterableIterator<Row> {
  readonly #snapshot: HeldSnapshot;
  /** Those that have begun and not ended. */
  readonly #running: Set<HeldRows>;
  readonly #rows: Iterator<Row>;
  /** cut: by the end of the snapshot. */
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

  /** Reading on throws then: the rows that are missing must be missed. */
  cut(): void {
    this.return();
    this.#state = "cut";
  }
}
