/**
 * Enforces the limits on series per database and values per tag before a series is created. The
 * counts are cached, and must be cleared when SeriesIndex.generation changes.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import type { Catalog, SeriesDatabase } from "../catalog/catalog.ts";
import type { Measurement } from "../catalog/measurement.ts";
import type { SeriesToCreate } from "./new-series.ts";
import type { SeriesIndex } from "./series-index.ts";
import { fromBinaryString } from "./series-tags.ts";
import { TagValueCache } from "./tag-value-cache.ts";
import type { MeasurementTagValue } from "./tag-value-cache.ts";

/** The cardinality limits. A value of 0 means unlimited. */
export interface CardinalityLimits {
  /** The maximum number of series in a database. */
  readonly series: number;
  /** The maximum number of values of one tag in a measurement. */
  readonly valuesPerTag: number;
}

export const noCardinalityLimits: CardinalityLimits = { series: 0, valuesPerTag: 0 };

/** Supplies series limits for individual databases. */
export interface SeriesQuota {
  /** Returns the database's series limit, or Infinity if it has none. */
  seriesMax(database: SeriesDatabase): number;
  /** Called when a point is dropped because of the quota. */
  refused(database: SeriesDatabase): void;
}

/** The number of values that a draft adds to a tag, which has the stored name `key`. */
export interface NewTagValues {
  readonly measurementId: number;
  readonly key: string;
  readonly count: number;
}

export interface LimitScope {
  readonly view: ReadView;
  readonly database: SeriesDatabase;
  readonly measurement: Measurement;
}

export class CardinalityLimiter {
  /** The per-database quota, which applies in addition to the global limits. */
  quota: SeriesQuota | undefined;
  readonly #catalog: Catalog;
  readonly #index: SeriesIndex;
  #max: CardinalityLimits;
  /** The series count of each database in which a series was created. */
  readonly #series = new Map<number, number>();
  /** The number of values per measurement and tag key, including the current operation's values. */
  readonly #values = new Map<string, number>();
  /** The tag values that the current operation adds, which are not in any row yet. */
  readonly #added = new Map<string, MeasurementTagValue>();
  readonly #stored: TagValueCache;
  /** The version of the index if its only changes are the series that refusal() has allowed. */
  #expectedVersion = 0;

  constructor(parts: { catalog: Catalog; index: SeriesIndex; max: CardinalityLimits }) {
    this.#catalog = parts.catalog;
    this.#index = parts.index;
    this.#max = parts.max;
    this.#stored = new TagValueCache(parts.index);
  }

  get maxima(): CardinalityLimits {
    return this.#max;
  }

  /** Changes the limits for series that are created from now on. */
  changeMaxima(max: CardinalityLimits): void {
    this.#max = max;
    // Discard the cached counts, because tag values were counted only up to the old maximum.
    this.clear();
  }

  /**
   * Returns the InfluxDB 1.x error message if the series exceeds a limit. Otherwise counts the
   * series and returns undefined.
   */
  refusal(scope: LimitScope, series: SeriesToCreate): string | undefined {
    const { database } = scope;
    const count = this.#seriesIn(database);
    const max = this.#seriesMax(database);
    if (count >= max) return `max-series-per-database limit exceeded: (${max})`;
    const refusal = this.limitsValues ? this.#valuesRefusal(scope, series) : undefined;
    if (refusal === undefined) this.#series.set(database.id, count + 1);
    return refusal;
  }

  get limitsValues(): boolean {
    return this.#max.valuesPerTag > 0;
  }

  allowsSeries(database: SeriesDatabase, count: number): boolean {
    return this.#seriesIn(database) + count <= this.#seriesMax(database);
  }

  allowsValues(view: ReadView, { measurementId, key, count }: NewTagValues): boolean {
    const room = (this.#max.valuesPerTag || Infinity) - count;
    // A tag has no more values than series, which need no scan.
    if (this.#index.seriesCount(measurementId) <= room) return true;
    return this.#valuesOf(view, measurementId, key) <= room;
  }

  /** Must be called when series were created without refusal(). Inexact counts cost a scan later. */
  countCreated(values: readonly NewTagValues[], areExact: boolean): void {
    this.#series.clear();
    for (const { measurementId, key, count } of values) {
      const name = `${measurementId} ${key}`;
      const known = this.#values.get(name);
      if (known !== undefined && areExact) this.#values.set(name, known + count);
      else this.#values.delete(name);
    }
  }

  /** Reports a dropped point to the quota. refusal() cannot, as it may run twice for one point. */
  reportDroppedPoint(database: SeriesDatabase): void {
    const max = this.quota?.seriesMax(database) ?? Infinity;
    if (max < Infinity && this.#seriesIn(database) >= max) this.quota?.refused(database);
  }

  /** Must be called once the rows of the counted series have been written. */
  endSlice(): void {
    for (const added of this.#added.values()) this.#stored.add(added);
    this.#added.clear();
  }

  /** Discards the cached counts. */
  clear(): void {
    this.#series.clear();
    this.#values.clear();
    this.#stored.clear();
    this.#added.clear();
  }

  #valuesRefusal({ view, measurement }: LimitScope, { tags }: SeriesToCreate): string | undefined {
    const max = this.#max.valuesPerTag;
    if (this.#index.version !== this.#expectedVersion) this.#stored.clear();
    this.#expectedVersion = this.#index.version;
    const fresh: (readonly [id: string, tag: MeasurementTagValue])[] = [];
    for (const [key, value] of tags) {
      const id = `${measurement.id} ${key.length} ${key}${value}`;
      const tag = { measurementId: measurement.id, key, value };
      if (this.#added.has(id) || this.#stored.has(view, tag)) continue;
      const count = this.#valuesOf(view, measurement.id, key);
      if (count >= max) {
        const own = this.#index.tagName(measurement.id, key);
        const [name, text] = [own, fromBinaryString(value)].map((each) => JSON.stringify(each));
        const where = `measurement=${JSON.stringify(measurement.name)} tag=${name} value=${text}`;
        return `max-values-per-tag limit exceeded (${count}/${max}): ${where}`;
      }
      fresh.push([id, tag]);
    }
    for (const [id, tag] of fresh) {
      this.#added.set(id, tag);
      const name = `${measurement.id} ${tag.key}`;
      this.#values.set(name, (this.#values.get(name) ?? 0) + 1);
    }
    this.#expectedVersion++;
    return undefined;
  }

  #valuesOf(view: ReadView, measurementId: number, key: string): number {
    const name = `${measurementId} ${key}`;
    let count = this.#values.get(name);
    if (count === undefined) {
      count = 0;
      // Count the tag's values, but stop at the limit.
      for (const _ of this.#index.valuesOfStored(view, measurementId, key)) {
        if (++count >= this.#max.valuesPerTag) break;
      }
      this.#values.set(name, count);
    }
    return count;
  }

  #seriesMax(database: SeriesDatabase): number {
    return Math.min(this.#max.series || Infinity, this.quota?.seriesMax(database) ?? Infinity);
  }

  #seriesIn(database: SeriesDatabase): number {
    const known = this.#series.get(database.id);
    if (known !== undefined) return known;
    let count = 0;
    for (const { id } of this.#catalog.measurements(database)) count += this.#index.seriesCount(id);
    return count;
  }
}
