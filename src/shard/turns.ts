/**
 * Turns: a transaction that failed because of others goes first when it is run again.
 *
 * Optimistic transactions over the same few rows mostly undo each other's work, and a long one
 * never gets through beside short ones. So who has failed says what it read and wrote, and gets a
 * turn:
 *
 *   waiting ── no earlier turn is in conflict with it ──▶ begun ──▶ ended: its transaction was
 *                                                            applied or ended, or it took too long
 *
 * A commit that would write what a begun turn reads waits for its end. Turns wait for earlier ones
 * only, and others have none, so nobody waits in a circle. They are advice: whatever they do, the
 * read set is checked at commit.
 *
 * Single operations do not wait for turns, but for one that is exclusive: then all writes do.
 */
import type { Key } from "../base/key.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { KeyRange } from "./commit-history.ts";
import type { WriteSink } from "./write-overlay.ts";

/** Turns at a time; who comes then goes without. */
const TURNS_MAX = 256;
/** How many turns of others a commit waits for. */
export const TURNS_AWAITED_MAX = 3;
/** A turn ends after so long without a call, and after so long in all. */
const IDLE_MS_MAX = 1_000;
const TURN_MS_MAX = 10_000;
/** Keys above which an area is the range that they are in. */
const KEYS_MAX = 1_000;

export interface StoredArea {
  readonly keys: readonly Key[];
  readonly ranges: readonly KeyRange[];
}

/** Rows: single ones and ranges. */
export class Area implements WriteSink {
  #keys: Set<Key>;
  readonly #ranges: KeyRange[];

  constructor(stored?: StoredArea) {
    this.#keys = new Set(stored?.keys);
    this.#ranges = [...(stored?.ranges ?? [])];
  }

  get isEmpty(): boolean {
    return this.#keys.size + this.#ranges.length === 0;
  }

  toJSON(): StoredArea {
    return { keys: [...this.#keys], ranges: this.#ranges };
  }

  put(key: Key): void {
    this.#keys.add(key);
    if (this.#keys.size <= KEYS_MAX) return;
    let start = key;
    let last = key;
    for (const each of this.#keys) {
      if (each < start) start = each;
      if (each > last) last = each;
    }
    this.#keys = new Set();
    this.#ranges.push({ start, end: `${last}\0` });
  }

  delete(key: Key): void {
    this.put(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#ranges.push({ start, end });
  }

  /** Ranges stay. A written row conflicts with everything, so it need not be among the reads. */
  removeKeysOf(other: Area): void {
    for (const key of other.#keys) this.#keys.delete(key);
  }

  overlaps(other: Area): boolean {
    const [few, many] = this.#keys.size < other.#keys.size ? [this, other] : [other, this];
    for (const key of few.#keys) if (many.#keys.has(key)) return true;
    return this.#reaches(other) || other.#reaches(this);
  }

  /** One of its ranges has a row of the other, or a part of its ranges. */
  #reaches(other: Area): boolean {
    return this.#ranges.some(({ start, end }) => {
      for (const key of other.#keys) if (key >= start && isBefore(key, end)) return true;
      return other.#ranges.some((each) => isBefore(each.start, end) && isBefore(start, each.end));
    });
  }
}

/** What a transaction read and wrote. */
export interface Footprint {
  readonly reads: Area;
  readonly writes: Area;
}

/** For a turn that is exclusive. */
export const everything: Footprint = (() => {
  const area = new Area();
  area.deleteRange("", undefined);
  return { reads: area, writes: area };
})();

export class Turn {
  /** Resolves when its transaction may begin. */
  readonly begun: Promise<void>;
  /** Resolves when others need not wait for it any more. */
  readonly ended: Promise<void>;
  readonly footprint: Footprint;
  hasBegun = false;
  /** Called when it ends because it took too long, with the ms that it had. */
  onOverdue: ((heldMs: number) => void) | undefined;
  readonly #turns: Turns;
  #resolve!: () => void;

  constructor(turns: Turns, footprint: Footprint, earlier: readonly Turn[]) {
    this.#turns = turns;
    this.footprint = footprint;
    this.ended = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    this.begun = Promise.all(earlier.map(({ ended }) => ended)).then(() => turns.begin(this));
  }

  /** Harmless when repeated. */
  end(): void {
    this.#turns.remove(this);
    this.#resolve();
  }
}

interface TurnState {
  readonly idleMsMax: number;
  usedAt: number;
  timer: Timer | undefined;
}

export class Turns {
  readonly #clock: Clock;
  /** The exclusive turn that has begun. There is never another begun one beside it. */
  exclusive: Turn | undefined;
  /** In the order in which they were taken. */
  readonly #turns = new Map<Turn, TurnState>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A turn for a transaction that will do what the failed one did; undefined: there are many. */
  take(footprint: Footprint, idleMsMax = IDLE_MS_MAX): Turn | undefined {
    if (this.#turns.size >= TURNS_MAX) return undefined;
    const earlier = [...this.#turns.keys()].filter((turn) => {
      const { reads, writes } = turn.footprint;
      return writes.overlaps(footprint.reads) || footprint.writes.overlaps(reads);
    });
    const turn = new Turn(this, footprint, earlier);
    this.#turns.set(turn, { idleMsMax, usedAt: 0, timer: undefined });
    return turn;
  }

  /** A turn that a commit would spoil; `own` is that of the transaction, if it has one. */
  inTheWay(writes: () => Area, own: Turn | undefined): Turn | undefined {
    if (this.#turns.size === 0) return undefined;
    const area = writes();
    for (const turn of this.#turns.keys()) {
      if (turn === own) return undefined;
      if (turn.hasBegun && turn.footprint.reads.overlaps(area)) return turn;
    }
    return undefined;
  }

  /** The transaction of the turn has just done something. */
  used(turn: Turn): void {
    const state = this.#turns.get(turn);
    if (state !== undefined) state.usedAt = this.#clock.monotonic();
  }

  /** For Turn alone. */
  begin(turn: Turn): void {
    turn.hasBegun = true;
    if (turn.footprint === everything) this.exclusive = turn;
    this.used(turn);
    this.#watch(turn, this.#clock.monotonic());
  }

  /** For Turn alone. */
  remove(turn: Turn): void {
    this.#turns.get(turn)?.timer?.cancel();
    this.#turns.delete(turn);
    if (this.exclusive === turn) this.exclusive = undefined;
  }

  #watch(turn: Turn, begunAt: number): void {
    const state = this.#turns.get(turn);
    if (state === undefined) return;
    const now = this.#clock.monotonic();
    const left = Math.min(state.usedAt + state.idleMsMax, begunAt + TURN_MS_MAX) - now;
    if (left <= 0) {
      turn.end();
      turn.onOverdue?.(now - begunAt);
    } else state.timer = this.#clock.after(left, () => this.#watch(turn, begunAt));
  }
}

function isBefore(key: Key, end: Key | undefined): boolean {
  return end === undefined || key < end;
}
