/**
 * The data source of a query over stored points: a snapshot of the points and the index from when
 * the query began. Names and fields come from the current catalog; any that are newer than the
 * snapshot simply have no points. The first regular expression fixes the measurement names of its
 * database and the policies found so far, so that a change during a pause in planning cannot remove
 * or repeat a part of that database's result.
 */
import { getOrCreate } from "../../../base/maps.ts";
import { sortInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type {
  FieldInfo,
  MeasurementInfo,
  SelectDataSource,
  Tags,
  FieldTypeTimeRange,
} from "../../../influxql/select-data-source.ts";
import { databaseNotFoundError } from "../../../models/series/catalog/series-error.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import type { ShardGroupsInTimeRange } from "../../../models/series/catalog/shard-groups.ts";
import type { SeriesIndex } from "../../../models/series/index/series-index.ts";
import type { TagEntries } from "../../../models/series/index/tag-entries.ts";
import type {
  PointBatch,
  ScanRange,
  SeriesLocation,
  SeriesReadView,
} from "../../../models/series/columns/series-scan.ts";
import type { Snapshot } from "../../../store/base-tree.ts";
import type { CachedSeriesLookups } from "./lookup-cache.ts";
import { fieldsInTimeRange, shardGroupsInRange } from "./measurement-fields.ts";
import type { SeriesModels } from "./series-models.ts";
import { compareNamesByUtf8 } from "./statement-context.ts";

/** The maximum number of series whose tags are cached between queries. */
export const TAG_CACHE_SERIES_MAX = 200_000;
/**
 * The number of misses that may bypass a full cache before it is cleared. A scan over more series
 * than fit is unlikely to revisit them.
 */
const BYPASSED_MISSES_MAX = 1_000_000;

/** Caches the tags of recently read series, for all queries. */
export class TagCache {
  readonly #index: SeriesIndex;
  readonly #tags = new Map<number, Tags>();
  #generation: number;
  /** The numbers of hits, and of misses that bypassed the cache, since it was last cleared. */
  #hits = 0;
  #bypassedMisses = 0;

  constructor(index: SeriesIndex) {
    this.#index = index;
    this.#generation = index.generation;
  }

  tagsOf(view: Snapshot, measurementId: number, seriesId: number): Tags {
    if (this.#generation !== this.#index.generation) {
      this.#clear();
      this.#generation = this.#index.generation;
    }
    const known = this.#tags.get(seriesId);
    if (known !== undefined) {
      this.#hits++;
      return known;
    }
    const tags = this.#index.tagsOf(view, measurementId, seriesId) ?? [];
    if (this.#tags.size >= TAG_CACHE_SERIES_MAX) {
      if (this.#hits < TAG_CACHE_SERIES_MAX && this.#bypassedMisses++ < BYPASSED_MISSES_MAX)
        return tags;
      // Clear everything. Evicting the oldest entries would remove each one just before a repeated
      // scan needs it.
      this.#clear();
    }
    this.#tags.set(seriesId, tags);
    return tags;
  }

  #clear(): void {
    this.#tags.clear();
    this.#hits = 0;
    this.#bypassedMisses = 0;
  }
}

export interface StorageDataSourceDependencies {
  readonly models: Pick<SeriesModels, "catalog" | "index">;
  readonly tags: TagCache;
  /** The snapshot of the index, taken at the same moment as `points`. */
  readonly snapshot: Snapshot;
  readonly points: SeriesReadView;
  /** Cached lookups that are valid for the snapshot. */
  readonly lookups?: CachedSeriesLookups;
  /** Set if later queries use this source too. They must find policies and measurements by their new names. */
  readonly isShared?: boolean;
}

/** The measurements of a database at one moment. */
interface MeasurementListing {
  readonly measurements: readonly Measurement[];
  /** The name of each measurement. A rename changes the name in the measurement itself. */
  readonly names: readonly string[];
  /** The measurements whose names were returned by measurementNames(). */
  readonly matched: Map<string, Measurement>;
  /** The catalog's generation, which changes with each drop or rename. */
  readonly generation: number;
}

export class StorageDataSource implements SelectDataSource {
  readonly #state: StorageDataSourceDependencies;
  readonly #measurements = new Map<string, MeasurementInfo>();
  readonly #policyIds = new Map<string, number>();
  /** The listings by policy id. The policies of a database share one. */
  readonly #listings = new Map<number, MeasurementListing>();
  readonly #spans = new Map<string, ShardGroupsInTimeRange>();

  constructor(state: StorageDataSourceDependencies) {
    this.#state = state;
  }

  policyId(databaseName: string, policyName: string): number {
    const { models, isShared = false } = this.#state;
    const key = `${databaseName.length} ${databaseName}${policyName}`;
    const known = this.#policyIds.get(key);
    // Without a listing, a dropped database must cause an error, because it would appear empty.
    if (known !== undefined && !isShared && this.#listings.has(known)) return known;
    const database = models.catalog.database(databaseName);
    if (database === undefined) throw databaseNotFoundError(databaseName);
    const { id } = models.catalog.requirePolicy(database, policyName);
    this.#policyIds.set(key, id);
    return id;
  }

  *measurementNames(policyId: number, matches: (name: string) => boolean): Steps<string[]> {
    const { measurements, names, matched } = this.#listingOf(policyId);
    const meter = new StepMeter();
    const found: string[] = [];
    for (const [at, name] of names.entries()) {
      if (matches(name)) {
        found.push(name);
        matched.set(name, measurements[at] as Measurement);
      }
      if (meter.add(name.length)) yield;
    }
    return yield* sortInSteps(found, compareNamesByUtf8);
  }

  measurement(
    policyId: number,
    name: string,
    range: FieldTypeTimeRange = {},
  ): MeasurementInfo | undefined {
    const spanKey = `${policyId} ${range.from} ${range.to}`;
    const key = `${spanKey} ${name}`;
    const known = this.#measurements.get(key);
    if (known !== undefined) return known;
    const measurement = this.#find(policyId, name);
    if (measurement === undefined) return undefined;
    const span = this.#spanOf(spanKey, policyId, range);
    const info = new StoredMeasurement(this.#state, measurement, { policyId, name, span });
    this.#measurements.set(key, info);
    return info;
  }

  allSeries({ measurementId }: MeasurementInfo): Steps<Uint32Array> {
    const { models, snapshot } = this.#state;
    return models.index.seriesOf(snapshot, measurementId);
  }

  seriesWithTag(
    { measurementId }: MeasurementInfo,
    key: string,
    value: string,
  ): Steps<Uint32Array> {
    const { models, snapshot, lookups } = this.#state;
    return (lookups ?? models).index.seriesWithTag(snapshot, measurementId, { key, value });
  }

  tagValues({ measurementId }: MeasurementInfo, key: string): TagEntries {
    const { models, snapshot } = this.#state;
    return models.index.tagValues(snapshot, measurementId, key);
  }

  tagsOf({ measurementId }: MeasurementInfo, seriesId: number): Tags {
    const { tags, snapshot } = this.#state;
    return tags.tagsOf(snapshot, measurementId, seriesId);
  }

  scan(
    location: SeriesLocation,
    fieldIds: readonly number[],
    range: ScanRange,
  ): Iterable<PointBatch> {
    return this.#state.points.scan(location, fieldIds, range);
  }

  /** Releases the snapshots when the query has ended. */
  release(): void {
    this.#state.points.release();
    this.#state.snapshot.release();
  }

  #listingOf(policyId: number): MeasurementListing {
    return getOrCreate(this.#listings, policyId, () => {
      const { catalog } = this.#state.models;
      const database = this.#databaseOf(policyId);
      const measurements = database ? [...catalog.measurements(database)] : [];
      const names = measurements.map(({ name }) => name);
      const listing = { measurements, names, matched: new Map(), generation: catalog.generation };
      for (const { id } of database?.policies ?? []) getOrCreate(this.#listings, id, () => listing);
      return listing;
    });
  }

  #find(policyId: number, name: string): Measurement | undefined {
    const { models, isShared = false } = this.#state;
    const listing = this.#listings.get(policyId);
    const matched = listing?.matched.get(name);
    if (matched !== undefined) return matched;
    if (listing !== undefined && !isShared && listing.generation !== models.catalog.generation)
      return listing.measurements[listing.names.indexOf(name)];
    const database = this.#databaseOf(policyId);
    return database && models.catalog.measurement(database, name);
  }

  #databaseOf(policyId: number): SeriesDatabase | undefined {
    return this.#state.models.catalog.databaseOfPolicy(policyId);
  }

  #spanOf(key: string, policyId: number, { from, to }: FieldTypeTimeRange): ShardGroupsInTimeRange {
    return getOrCreate(this.#spans, key, () => {
      const { snapshot, lookups } = this.#state;
      return shardGroupsInRange(snapshot, { from, to, policyIds: [policyId] }, lookups?.groups);
    });
  }
}

interface MeasurementScope {
  readonly policyId: number;
  readonly name: string;
  readonly span: ShardGroupsInTimeRange;
}

/** Loads its fields and tags lazily, because often only a measurement's name is needed. */
class StoredMeasurement implements MeasurementInfo {
  readonly policyId: number;
  readonly measurementId: number;
  readonly name: string;
  readonly #measurement: Measurement;
  readonly #span: ShardGroupsInTimeRange;
  readonly #state: StorageDataSourceDependencies;
  #fields: readonly FieldInfo[] | undefined;
  #tagKeys: readonly string[] | undefined;

  constructor(
    state: StorageDataSourceDependencies,
    measurement: Measurement,
    location: MeasurementScope,
  ) {
    this.policyId = location.policyId;
    this.measurementId = measurement.id;
    this.name = location.name;
    this.#measurement = measurement;
    this.#span = location.span;
    this.#state = state;
  }

  get fields(): readonly FieldInfo[] {
    return (this.#fields ??= fieldsInTimeRange(this.#measurement, this.#span));
  }

  get tagKeys(): readonly string[] {
    const { models, snapshot, lookups } = this.#state;
    return (this.#tagKeys ??= (lookups ?? models).index.tagKeys(snapshot, this.measurementId));
  }

  isKnownField(name: string): boolean {
    return this.#measurement.field(name) !== undefined;
  }
}
