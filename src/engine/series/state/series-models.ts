/**
 * Opens a shard's time-series models, which the write, query and stream services share. Each model
 * rebuilds its memory when the shard rolls back uncommitted writes.
 */
import { SeriesLookupCache } from "./lookup-cache.ts";
import { PointClock } from "./point-clock.ts";
import { Catalog } from "../../../models/series/catalog/catalog.ts";
import {
  CatalogObjectStore,
  catalogObjectKindCodes,
} from "../../../models/series/catalog/catalog-objects.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Measurement } from "../../../models/series/catalog/measurement.ts";
import { readMeasurements } from "../../../models/series/catalog/read-measurements.ts";
import { readUnmergedHashes } from "../../../models/series/index/hash-index.ts";
import type { UnmergedHashes } from "../../../models/series/index/hash-index.ts";
import type { HeadBuffer } from "../../../models/series/points/head-buffer.ts";
import { readHeads } from "../../../models/series/points/head-buffer-manager.ts";
import { SeriesIndex } from "../../../models/series/index/series-index.ts";
import { SeriesStorage } from "../../../models/series/points/storage.ts";
import type { SeriesStorageOptions } from "../../../models/series/points/storage.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { ShardedPointStore } from "../points/sharded-point-store.ts";
import type {
  StoredApiKey,
  StoredRuleFile,
  StoredSeriesBinding,
  StoredContinuousQuery,
  StoredSubscription,
} from "./definition-contents.ts";
import { preloadTaskStatements, TaskStatements } from "./task-statements.ts";
import type { StatementsByText } from "./task-statements.ts";
import { LocalPointStore } from "../points/local-point-store.ts";
import type { PointStore } from "../points/point-store.ts";

export interface SeriesModels {
  readonly clock: Clock;
  readonly pointClock: PointClock;
  readonly catalog: Catalog;
  readonly index: SeriesIndex;
  readonly lookups: SeriesLookupCache;
  /** This shard's storage. Operations on the points of all shards must use `points` instead. */
  readonly storage: SeriesStorage;
  /**
   * The point store in use: `own` if all points are on this shard, and `spread` if they are on
   * several shards.
   */
  readonly points: PointStore;
  readonly own: LocalPointStore;
  readonly spread: ShardedPointStore;
  readonly continuousQueries: CatalogObjectStore<StoredContinuousQuery>;
  readonly subscriptions: CatalogObjectStore<StoredSubscription>;
  readonly bindings: CatalogObjectStore<StoredSeriesBinding>;
  readonly apiKeys: CatalogObjectStore<StoredApiKey>;
  readonly ruleFiles: CatalogObjectStore<StoredRuleFile>;
  readonly statements: TaskStatements;
}

/** The options for the models' background work. */
export type SeriesBackgroundOptions = Omit<SeriesStorageOptions, "shard" | "heads">;

type SeriesDefinitions = Pick<
  SeriesModels,
  "continuousQueries" | "subscriptions" | "bindings" | "apiKeys" | "ruleFiles"
>;

/** The parts of the models' state that grow with the data. */
export interface PreloadedSeries {
  readonly measurements: Map<number, Measurement>;
  readonly hashes: UnmergedHashes;
  readonly heads: HeadBuffer[];
  readonly definitions: SeriesDefinitions;
  readonly statements: StatementsByText;
}

export function* preloadSeries(snapshot: ReadView): Steps<PreloadedSeries> {
  const definitions = yield* loadDefinitions(snapshot);
  return {
    measurements: yield* readMeasurements(snapshot),
    hashes: yield* readUnmergedHashes(snapshot),
    heads: yield* readHeads(snapshot),
    definitions,
    statements: yield* preloadTaskStatements(definitions),
  };
}

function* loadDefinitions(view: ReadView): Steps<SeriesDefinitions> {
  const codes = catalogObjectKindCodes;
  return {
    continuousQueries: yield* CatalogObjectStore.load<StoredContinuousQuery>(
      codes.continuousQuery,
      view,
    ),
    subscriptions: yield* CatalogObjectStore.load<StoredSubscription>(codes.subscription, view),
    bindings: yield* CatalogObjectStore.load<StoredSeriesBinding>(codes.binding, view),
    apiKeys: yield* CatalogObjectStore.load<StoredApiKey>(codes.apiKey, view),
    ruleFiles: yield* CatalogObjectStore.load<StoredRuleFile>(codes.ruleFile, view),
  };
}

/** Loads the models' in-memory state from the shard's rows. */
export function openSeriesModels(
  shard: Shard,
  background: SeriesBackgroundOptions,
  preloaded: Partial<PreloadedSeries> = {},
): SeriesModels {
  const { measurements, hashes, heads, statements } = preloaded;
  const { tip } = shard;
  const catalog = new Catalog(tip, measurements);
  const index = new SeriesIndex(tip, { runWork: (step) => storage.work(step), hashes });
  const definitions = preloaded.definitions ?? finishSteps(loadDefinitions(tip));
  for (const each of [catalog, index, ...Object.values(definitions)]) shard.attach(each);
  // Unlike the models above, the storage calls shard.attach() itself.
  const storage = new SeriesStorage({ shard, ...background, heads });
  index.resumeWork(tip);
  const own = new LocalPointStore(shard, storage, background.clock);
  const sharded = new ShardedPointStore(shard, own, background.clock);
  return {
    clock: background.clock,
    pointClock: new PointClock(background.clock),
    catalog,
    index,
    lookups: new SeriesLookupCache(shard, index),
    storage,
    own,
    spread: sharded,
    get points() {
      return sharded.isInUse ? sharded : own;
    },
    ...definitions,
    statements: new TaskStatements(definitions, statements),
  };
}
