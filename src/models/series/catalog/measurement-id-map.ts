/**
 * A map whose keys are measurement ids. Its entries are in pages of consecutive ids, so that the drop
 * of a database, which cannot pause, removes whole pages instead of each measurement. A page is an
 * array, so that it is also cheap to divide one that has the measurements of several databases.
 */
import { getOrCreate } from "../../../base/maps.ts";

/** Pages are small, because one remaining measurement keeps a whole page in memory. */
const PAGE_BITS = 6;
const PAGE_IDS = 2 ** PAGE_BITS;
const SLOT_MASK = PAGE_IDS - 1;
const emptySlots: readonly undefined[] = Array.from({ length: PAGE_IDS }, () => undefined);

interface Page<V> {
  readonly slots: (V | undefined)[];
  size: number;
}

/** Consecutive measurement ids. Both ends are included. */
export interface MeasurementIdRange {
  readonly first: number;
  readonly last: number;
}

/** Returns the fewest ranges that contain exactly the ids of the measurements. */
export function idRangesOf(measurements: Iterable<{ readonly id: number }>): MeasurementIdRange[] {
  const listed: number[] = [];
  for (const { id } of measurements) listed.push(id);
  const ids = new Uint32Array(listed).sort();
  const ranges: MeasurementIdRange[] = [];
  for (let at = 0; at < ids.length; at++) {
    const first = ids[at] as number;
    while (ids[at + 1] === (ids[at] as number) + 1) at++;
    ranges.push({ first, last: ids[at] as number });
  }
  return ranges;
}

export class MeasurementIdMap<V extends object | number> {
  /** No page is empty. */
  readonly #pages = new Map<number, Page<V>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): V | undefined {
    return this.#pages.get(id >>> PAGE_BITS)?.slots[id & SLOT_MASK];
  }

  has(id: number): boolean {
    return this.get(id) !== undefined;
  }

  set(id: number, value: V): void {
    this.#put(this.#pageFor(id), id, value);
  }

  delete(id: number): void {
    const page = this.#pages.get(id >>> PAGE_BITS);
    if (page !== undefined) this.#take(page, id);
  }

  /** Removes the entries in the ranges, and returns them as a map of their own. */
  extract(ranges: readonly MeasurementIdRange[]): MeasurementIdMap<V> {
    const removed = new MeasurementIdMap<V>();
    for (const { first, last } of ranges) {
      for (let id = first; id <= last;) {
        const end = Math.min(last + 1, id - (id & SLOT_MASK) + PAGE_IDS);
        this.#move(id, end, removed);
        id = end;
      }
    }
    return removed;
  }

  /** Undoes extract(), and empties its result. */
  restore(removed: MeasurementIdMap<V>): void {
    for (const number of removed.#pages.keys())
      removed.#move(number * PAGE_IDS, (number + 1) * PAGE_IDS, this);
  }

  clear(): void {
    this.#pages.clear();
    this.#size = 0;
  }

  forEach(visit: (value: V, id: number) => void): void {
    for (const [number, { slots }] of this.#pages) {
      for (let slot = 0; slot < PAGE_IDS; slot++) {
        const value = slots[slot];
        if (value !== undefined) visit(value, number * PAGE_IDS + slot);
      }
    }
  }

  /** Moves the ids from `start` to `end` (exclusive), which must be in one page. */
  #move(start: number, end: number, to: MeasurementIdMap<V>): void {
    const number = start >>> PAGE_BITS;
    const page = this.#pages.get(number);
    if (page === undefined) return;
    if (end - start === PAGE_IDS && !to.#pages.has(number)) {
      this.#pages.delete(number);
      this.#size -= page.size;
      to.#pages.set(number, page);
      to.#size += page.size;
      return;
    }
    let target: Page<V> | undefined;
    for (let id = start; id < end; id++) {
      const value = this.#take(page, id);
      if (value !== undefined) to.#put((target ??= to.#pageFor(id)), id, value);
    }
  }

  #pageFor(id: number): Page<V> {
    return getOrCreate(this.#pages, id >>> PAGE_BITS, () => ({
      slots: emptySlots.slice(),
      size: 0,
    }));
  }

  #put(page: Page<V>, id: number, value: V): void {
    if (page.slots[id & SLOT_MASK] === undefined) {
      page.size++;
      this.#size++;
    }
    page.slots[id & SLOT_MASK] = value;
  }

  #take(page: Page<V>, id: number): V | undefined {
    const value = page.slots[id & SLOT_MASK];
    if (value === undefined) return undefined;
    page.slots[id & SLOT_MASK] = undefined;
    this.#size--;
    if (--page.size === 0) this.#pages.delete(id >>> PAGE_BITS);
    return value;
  }
}
