/**
 * The readers of the feed of points, with a cache of those that want each measurement. A write then
 * costs nothing for the readers of other measurements. Readers that name their measurements are also
 * indexed by those names, so that a write to thousands of uncached ones does not ask each about all.
 */
import { getOrCreate } from "../../../base/maps.ts";

export interface MeasurementInPolicy {
  readonly policyId: number;
  readonly measurementId: number;
}

export interface MeasurementFilter {
  /** Returns true if a reader wants the points of this measurement in this retention policy. */
  (policyId: number, measurementId: number): boolean;
  /** If it is set, only measurements with these names can be wanted. */
  readonly names?: readonly string[] | undefined;
}

export interface MeasurementNames {
  /** Its result must change whenever that of a reader's filter or of `nameOf` may change. */
  readonly generation: () => number;
  readonly nameOf: (measurementId: number) => string | undefined;
}

/** The size of the cache, counted in measurements and their readers. */
const CACHED_MAX = 200_000;
/** Asking so few readers is faster than a lookup. */
const UNCACHED_READERS_MAX = 4;

export class ReadersByMeasurement<Reader extends { readonly wants: MeasurementFilter }> {
  readonly #all = new Set<Reader>();
  readonly #cache = new Map<string, readonly Reader[]>();
  /** The readers whose filters have no names are under undefined. */
  readonly #byName = new Map<string | undefined, Set<Reader>>();
  readonly #names: MeasurementNames;
  #cachedGeneration = 0;
  #cached = 0;

  constructor(names: MeasurementNames) {
    this.#names = names;
  }

  get size(): number {
    return this.#all.size;
  }

  add(reader: Reader): void {
    this.#all.add(reader);
    for (const name of reader.wants.names ?? [undefined])
      getOrCreate(this.#byName, name, () => new Set()).add(reader);
    this.#forget();
  }

  delete(reader: Reader): void {
    if (!this.#all.delete(reader)) return;
    for (const name of reader.wants.names ?? [undefined]) {
      const readers = this.#byName.get(name);
      if (readers?.delete(reader) === true && readers.size === 0) this.#byName.delete(name);
    }
    this.#forget();
  }

  /** Removes and returns all readers. */
  takeAll(): Reader[] {
    const readers = [...this.#all];
    this.#all.clear();
    this.#byName.clear();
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
    if (this.#cachedGeneration !== this.#names.generation() || this.#cached > CACHED_MAX)
      this.#forget();
    const readers = new Set<Reader>();
    let asked = 0;
    for (const { policyId, measurementId } of places) {
      const key = `${policyId} ${measurementId}`;
      let wanting = this.#cache.get(key);
      if (wanting === undefined) {
        const candidates = this.#candidatesFor(measurementId);
        wanting = candidates.filter(({ wants }) => wants(policyId, measurementId));
        this.#cache.set(key, wanting);
        this.#cached += 1 + wanting.length;
        asked += candidates.length;
      }
      for (const reader of wanting) readers.add(reader);
    }
    return { readers: [...readers], asked };
  }

  #candidatesFor(measurementId: number): Reader[] {
    const name = this.#names.nameOf(measurementId);
    const named = name === undefined ? undefined : this.#byName.get(name);
    return [...(named ?? []), ...(this.#byName.get(undefined) ?? [])];
  }

  #forget(): void {
    this.#cache.clear();
    this.#cached = 0;
    this.#cachedGeneration = this.#names.generation();
  }
}
