/**
 * Maps each series id to its newest row. The table uses open addressing in two typed arrays (8
 * bytes per slot, at most two thirds full), so it allocates no object per series.
 */

import type { Steps } from "../../../base/steps.ts";
import { sortAndDeduplicateIds, unionIdsInSteps } from "./series-id-union.ts";
import { IDS_PER_STEP } from "./series-ids.ts";

/** The row number of a series that has no row. */
export const NO_ROW = -1;

const FIRST_SLOTS = 16;
/** The multiplier for Fibonacci hashing, which scatters consecutive ids. */
const MULTIPLIER = 0x9e3779b1;
/** Fewer ids are sorted within a few milliseconds. */
const PRESORTED_IDS_MIN = 65_536;

export class NewestRowBySeries {
  #ids = new Uint32Array(FIRST_SLOTS);
  /** Each slot holds a row plus 1, 0 if its series no longer has a row, or NO_ROW if it is free. */
  #rows = new Int32Array(FIRST_SLOTS).fill(NO_ROW);
  #size = 0;
  #presorted: Uint32Array | undefined;

  /** The number of series that have ever had a row. */
  get size(): number {
    return this.#size;
  }

  get bytes(): number {
    return this.#ids.byteLength + this.#rows.byteLength;
  }

  get(seriesId: number): number {
    const row = this.#rows[this.#slotOf(seriesId)] as number;
    return row <= 0 ? NO_ROW : row - 1;
  }

  /** Sets the newest row of a series (or NO_ROW) and returns the previous row. */
  exchange(seriesId: number, row: number): number {
    const slot = this.#slotOf(seriesId);
    const before = this.#rows[slot] as number;
    this.#rows[slot] = row + 1;
    this.#presorted = undefined;
    if (before > 0) return before - 1;
    if (before === NO_ROW) {
      this.#ids[slot] = seriesId;
      if (++this.#size * 3 > this.#ids.length * 2) this.#grow();
    }
    return NO_ROW;
  }

  /** Sets the newest row of every series that has one, and returns whether any still has a row. */
  replaceRows(replacement: (row: number) => number): boolean {
    const rows = this.#rows;
    let hasRows = false;
    this.#presorted = undefined;
    for (let slot = 0; slot < rows.length; slot++) {
      const before = rows[slot] as number;
      if (before <= 0) continue;
      const row = replacement(before - 1);
      rows[slot] = row + 1;
      hasRows ||= row !== NO_ROW;
    }
    return hasRows;
  }

  /** Returns the ids of the series that have a row, in ascending order. */
  sortedIds(): Uint32Array {
    return this.#presorted ?? this.#sortedIdsOfSlots(0, this.#ids.length);
  }

  /** Does the work of sortedIds() ahead, if it is long. The table must not change between the steps. */
  *presort(): Steps<void> {
    if (this.#size >= PRESORTED_IDS_MIN)
      this.#presorted = yield* unionIdsInSteps(this.#sortedParts());
  }

  *#sortedParts(): Iterable<Uint32Array> {
    const slots = this.#ids.length;
    for (let slot = 0; slot < slots; slot += IDS_PER_STEP)
      yield this.#sortedIdsOfSlots(slot, Math.min(slots, slot + IDS_PER_STEP));
  }

  #sortedIdsOfSlots(start: number, end: number): Uint32Array {
    const ids = new Uint32Array(Math.min(this.#size, end - start));
    let count = 0;
    for (let slot = start; slot < end; slot++) {
      if ((this.#rows[slot] as number) > 0) ids[count++] = this.#ids[slot] as number;
    }
    return sortAndDeduplicateIds(ids.subarray(0, count));
  }

  #slotOf(seriesId: number): number {
    const mask = this.#ids.length - 1;
    let slot = (Math.imul(seriesId, MULTIPLIER) >>> 8) & mask;
    while (this.#rows[slot] !== NO_ROW && this.#ids[slot] !== seriesId) slot = (slot + 1) & mask;
    return slot;
  }

  #grow(): void {
    const ids = this.#ids;
    const rows = this.#rows;
    this.#ids = new Uint32Array(ids.length * 2);
    this.#rows = new Int32Array(ids.length * 2).fill(NO_ROW);
    for (let slot = 0; slot < ids.length; slot++) {
      if (rows[slot] === NO_ROW) continue;
      const newSlot = this.#slotOf(ids[slot] as number);
      this.#ids[newSlot] = ids[slot] as number;
      this.#rows[newSlot] = rows[slot] as number;
    }
  }
}
