/**
 * The readers of the feed of points, with a cache of those that want each measurement. A write then
 * costs nothing for the readers of other measurements.
 */

export interface MeasurementInPolicy {
  readonly policyId: number;
  readonly measurementId: number;
}

/** Returns true if a reader wants the points of this measurement in this retention policy. */
export type MeasurementFilter = (policyId: number, measurementId: number) => boolean;

/** The size of the cache, counted in measurements and their readers. */
const CACHED_MAX = 200_000;
/** Asking so few readers is faster than a lookup. */
const UNCACHED_READERS_MAX = 4;

export class ReadersByMeasurement<Reader extends { readonly wants: MeasurementFilter }> {
  readonly #all = new Set<Reader>();
  readonly #cache = new Map<string, readonly Reader[]>();
  readonly #generation: () => number;
  #cachedGeneration = 0;
  #cached = 0;

  /** The result of `generation` must change whenever that of a reader's filter may change. */
  constructor(generation: () => number) {
    this.#generation = generation;
  }

  get size(): number {
    return this.#all.size;
  }

  add(reader: Reader): void {
    this.#all.add(reader);
    this.#forget();
  }

  delete(reader: Reader): void {
    if (this.#all.delete(reader)) this.#forget();
  }

  /** Removes and returns all readers. */
  takeAll(): Reader[] {
    const readers = [...this.#all];
    this.#all.clear();
    this.#forget();
    return readers;
  }

  /** Returns the readers that want any of the measurements, and how many filters were asked. */
  of(places: readonly MeasurementInPolicy[]): { readers: Reader[]; asked: number } {
    if (this.#all.size <= UNCACHED_READERS_MAX) {
      const readers = [...this.#all].filter(({ wants }) => {
        return places.some((at) => wants(at.policyId, at.measurementId));
      });
      return { readers, asked: this.#all.size };
    }
    if (this.#cachedGeneration !== this.#generation() || this.#cached > CACHED_MAX) this.#forget();
    const readers = new Set<Reader>();
    let asked = 0;
    for (const { policyId, measurementId } of places) {
      const key = `${policyId} ${measurementId}`;
      let wanting = this.#cache.get(key);
      if (wanting === undefined) {
        wanting = [...this.#all].filter(({ wants }) => wants(policyId, measurementId));
        this.#cache.set(key, wanting);
        this.#cached += 1 + wanting.length;
        asked += this.#all.size;
      }
      for (const reader of wanting) readers.add(reader);
    }
    return { readers: [...readers], asked };
  }

  #forget(): void {
    this.#cache.clear();
    this.#cached = 0;
    this.#cachedGeneration = this.#generation();
  }
}
