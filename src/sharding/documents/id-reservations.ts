/**
 * Tracks the _ids that running calls want to insert on this shard, and what the other shards have
 * replied about them. An _id is identified by its document's row key. See unique-ids.ts for the
 * protocol.
 *
 *   undecided ── ask() ──▶ asking ── answer() ──▶ free, or taken by another shard
 *       ▲────── revoke() ────┴──────────────────────┘ (only if it is free)
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { pushToMapList } from "../../base/maps.ts";

/**
 * The state of a reserved _id. A number means that the shard with that number already has the _id.
 */
export type IdReservationState = "undecided" | "asking" | "free" | number;

type ByRow = Map<Key, IdReservation[]>;

export class IdReservationTable {
  readonly #byRow: ByRow = new Map();

  open(): IdReservation {
    return new IdReservation(this.#byRow);
  }

  /** Returns the reservations that may still insert one of these rows without another lookup. */
  holding(rows: readonly Key[]): Set<IdReservation> {
    const found = new Set<IdReservation>();
    if (this.#byRow.size === 0) return found;
    for (const row of rows) {
      for (const each of this.#byRow.get(row) ?? []) if (each.holds(row)) found.add(each);
    }
    return found;
  }

  /** Forces every call to look these rows up on the other shards again before it inserts them. */
  revoke(rows: readonly Key[]): void {
    if (this.#byRow.size === 0) return;
    for (const row of rows) for (const each of this.#byRow.get(row) ?? []) each.revoke(row);
  }
}

export class IdReservation {
  readonly #byRow: ByRow;
  readonly #states = new Map<Key, IdReservationState>();
  readonly #waiters: (() => void)[] = [];
  #isClosed = false;

  constructor(byRow: ByRow) {
    this.#byRow = byRow;
  }

  get undecided(): Key[] {
    const rows: Key[] = [];
    for (const [row, state] of this.#states) if (state === "undecided") rows.push(row);
    return rows;
  }

  /**
   * Adds a document's row key to the reservation with the state `initial`, unless it is already
   * included. Returns its state.
   */
  add(row: Key, initial: IdReservationState = "undecided"): IdReservationState {
    assert(!this.#isClosed, "A closed reservation must not be used, because it cannot be revoked");
    const state = this.#states.get(row);
    if (state !== undefined) return state;
    this.#states.set(row, initial);
    pushToMapList(this.#byRow, row, this);
    return initial;
  }

  holds(row: Key): boolean {
    const state = this.#states.get(row);
    return state === "asking" || state === "free";
  }

  ask(rows: readonly Key[]): void {
    for (const row of rows) this.#states.set(row, "asking");
  }

  /**
   * Records the result of a lookup. `holders` maps each row that is taken to the shard that has it.
   */
  answer(rows: readonly Key[], holders: ReadonlyMap<Key, number>): void {
    for (const row of rows) if (this.#states.get(row) === "asking") this.#states.set(row, "free");
    for (const [row, shard] of holders) this.#states.set(row, shard);
  }

  revoke(row: Key): void {
    if (this.holds(row)) this.#states.set(row, "undecided");
  }

  whenClosed(): Promise<void> {
    return new Promise((resolve) => (this.#isClosed ? resolve() : this.#waiters.push(resolve)));
  }

  readonly close = (): void => {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const row of this.#states.keys()) {
      const all = this.#byRow.get(row) as IdReservation[];
      if (all.length === 1) this.#byRow.delete(row);
      else all.splice(all.indexOf(this), 1);
    }
    for (const wake of this.#waiters) wake();
  };
}
