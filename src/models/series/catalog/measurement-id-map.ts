/**
 * A map whose keys are measurement ids. Its entries are in pages of consecutive ids, so that the drop
 * of a database, which cannot pause, removes whole pages instead of each measurement.
 */
import { getOrCreate } from "../../../base/maps.ts";

const PAGE_BITS = 8;
const PAGE_IDS = 2 ** PAGE_BITS;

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

export class MeasurementIdMap<V> {
  /** No page is empty. */
  readonly #pages = new Map<number, Map<number, V>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): V | undefined {
    return this.#pages.get(id >>> PAGE_BITS)?.get(id);
  }

  has(id: number): boolean {
    return this.#pages.get(id >>> PAGE_BITS)?.has(id) === true;
  }

  set(id: number, value: V): void {
    const page = getOrCreate(this.#pages, id >>> PAGE_BITS, () => new Map<number, V>());
    if (!page.has(id)) this.#size++;
    page.set(id, value);
  }

  delete(id: number): void {
    const page = this.#pages.get(id >>> PAGE_BITS);
    if (page?.delete(id) !== true) return;
    this.#size--;
    if (page.size === 0) this.#pages.delete(id >>> PAGE_BITS);
  }

  /** Removes the entries in the ranges, and returns them as a map of their own. */
  extract(ranges: readonly MeasurementIdRange[]): MeasurementIdMap<V> {
    const removed = new MeasurementIdMap<V>();
    for (const { first, last } of ranges) {
      for (let id = first; id <= last;) {
        const isWholePage = id % PAGE_IDS === 0 && id + PAGE_IDS - 1 <= last;
        if (isWholePage) this.#movePage(id >>> PAGE_BITS, removed);
        else if (this.has(id)) {
          removed.set(id, this.get(id) as V);
          this.delete(id);
        }
        id += isWholePage ? PAGE_IDS : 1;
      }
    }
    return removed;
  }

  /** Undoes extract(), and empties its result. */
  restore(removed: MeasurementIdMap<V>): void {
    for (const number of removed.#pages.keys()) removed.#movePage(number, this);
  }

  clear(): void {
    this.#pages.clear();
    this.#size = 0;
  }

  forEach(visit: (value: V, id: number) => void): void {
    for (const page of this.#pages.values()) page.forEach(visit);
  }

  #movePage(number: number, to: MeasurementIdMap<V>): void {
    const page = this.#pages.get(number);
    if (page === undefined) return;
    this.#pages.delete(number);
    this.#size -= page.size;
    if (to.#pages.has(number)) return page.forEach((value, id) => to.set(id, value));
    to.#pages.set(number, page);
    to.#size += page.size;
  }
}
