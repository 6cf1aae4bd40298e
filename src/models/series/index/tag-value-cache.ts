/**
 * Keeps all values of the tags that are looked up often. A lookup in the index scans a block of each
 * segment, which costs many times as much as creating a series.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { SeriesIndex } from "./series-index.ts";

/** These lookups cost about as much as the largest load, so frequent clearing wastes little. */
const LOOKUPS_BEFORE_LOAD = 256;
const CACHE_BYTES_MAX = 32 * 1024 * 1024;
/** A load cannot pause. */
const LOAD_BYTES_MAX = 12 * 1024 * 1024;
const VALUE_OVERHEAD_BYTES = 64;

/** The stored name of a tag and a value, as binary strings. */
export interface MeasurementTagValue {
  readonly measurementId: number;
  readonly key: string;
  readonly value: string;
}

interface CachedTag {
  lookups: number;
  bytes: number;
  /** Undefined before the load, and if the values do not fit. */
  values: Set<string> | undefined;
}

/** The owner must add() each new value once its rows are written, or clear() the cache. */
export class TagValueCache {
  readonly #index: SeriesIndex;
  readonly #tags = new Map<string, CachedTag>();
  #bytes = 0;

  constructor(index: SeriesIndex) {
    this.#index = index;
  }

  has(view: ReadView, wanted: MeasurementTagValue): boolean {
    const { measurementId, key, value } = wanted;
    const tag = getOrCreate(this.#tags, `${measurementId} ${key}`, unloadedTag);
    if (++tag.lookups === LOOKUPS_BEFORE_LOAD) this.#load(view, wanted, tag);
    return tag.values?.has(value) ?? this.#index.hasTagValue(view, measurementId, wanted);
  }

  add({ measurementId, key, value }: MeasurementTagValue): void {
    const tag = this.#tags.get(`${measurementId} ${key}`);
    if (tag?.values === undefined) return;
    // Copy the value, because a substring keeps its whole line in memory.
    this.#keep(tag, Buffer.from(value, "latin1").toString("latin1"), CACHE_BYTES_MAX);
  }

  clear(): void {
    this.#tags.clear();
    this.#bytes = 0;
  }

  #load(view: ReadView, { measurementId, key }: MeasurementTagValue, tag: CachedTag): void {
    tag.values = new Set();
    for (const value of this.#index.valuesOfStored(view, measurementId, key)) {
      if (!this.#keep(tag, value, LOAD_BYTES_MAX)) return;
    }
  }

  /** Returns false, and drops all values of the tag, if the value does not fit. */
  #keep(tag: CachedTag, value: string, tagBytesMax: number): boolean {
    const bytes = value.length + VALUE_OVERHEAD_BYTES;
    tag.values?.add(value);
    tag.bytes += bytes;
    this.#bytes += bytes;
    if (tag.bytes <= tagBytesMax && this.#bytes <= CACHE_BYTES_MAX) return true;
    this.#bytes -= tag.bytes;
    tag.values = undefined;
    return false;
  }
}

function unloadedTag(): CachedTag {
  return { lookups: 0, bytes: 0, values: undefined };
}
