/**
 * Defines the settings of an open database and their defaults. Units are part of the names (Ms,
 * Bytes). Settings are plain values; injected dependencies such as the clock, disk, log and metrics
 * are not settings.
 *
 * Each field is also a flag of `cronosdb serve`. src/server/config parses them from the command
 * line, the environment and the configuration file.
 */

import type { TopicSettings } from "../../models/events/topics/topic.ts";
import type { CardinalityLimits } from "../../models/series/index/cardinality-limiter.ts";
import { sizeInBudget } from "./memory-budget.ts";

/**
 * The durability that a write has when it is acknowledged.
 * - every_event: each write gets its own record and fsync, and is acknowledged after the fsync.
 * - batch: writes that arrive during an fsync share the next one, and are acknowledged after it.
 * - periodic: writes are acknowledged once written, and synced every `flushIntervalMs`. A machine
 *   crash loses at most that interval; a process crash or shutdown loses nothing.
 */
export const fsyncModes = ["every_event", "batch", "periodic"] as const;
export type FsyncMode = (typeof fsyncModes)[number];

/** The settings of a database. They match the non-network options of `cronosdb serve`. */
export interface EngineSettings {
  /** Name of this node in records, metrics and listings. */
  readonly nodeId: string;

  /** Log: size at which a new segment file is started. */
  readonly segmentBytes: number;
  /** Log: bytes of records between two entries of a segment's sparse index. */
  readonly indexIntervalBytes: number;
  /** Log: when writes are synced to disk. Default: "batch". */
  readonly fsyncMode: FsyncMode;
  /** Log: longest time between two syncs in fsync-mode periodic. The other modes do not use it. */
  readonly flushIntervalMs: number;

  /** Log: bytes retained for backups after recovery no longer needs them. */
  readonly logKeptBytes: number;

  /** Scheduler: resolution of due times. An event is late by at most one tick. */
  readonly tickMs: number;
  /** Scheduler: slots of the timing wheel. Events due after tickMs × wheelSize overflow it. */
  readonly wheelSize: number;

  /** Number of partitions of a topic that is created implicitly by its first event. */
  readonly partitionCount: number;
  /** Topic default: time a consumer has to acknowledge a delivery. */
  readonly ackTimeoutMs: number;
  /**
   * Topic default: number of retries before an event becomes a dead letter. The topic's maxAttempts
   * is this value plus one.
   */
  readonly maxRetries: number;
  /** Topic default: delay before the first retry. It doubles with each retry, up to 1 h. */
  readonly retryBackoffMs: number;
  /** Topic default: how long dead letters are kept; 0 keeps them until they are purged. */
  readonly deadLetterRetentionMs: number;
  /** Maximum number of unacknowledged events of a subscription; higher requests are capped. */
  readonly maxCredits: number;
  /** Topic default: how long a published id is remembered. */
  readonly dedupTtlMs: number;

  /**
   * The memory budget, which sizes the memtables, caches and buffers that are not set explicitly. 0
   * means three quarters of the memory of the container or machine.
   */
  readonly memoryBytes: number;
  /** Size of the memtable at which it is flushed to the base tree. */
  readonly memtableBytes: number;
  /** Size of the cache of rows that were read from disk, rounded down to a power of two. */
  readonly rowCacheBytes: number;
  /**
   * Disk space reserved for operations that free space, capped at an eighth of the disk. 0 disables
   * the reserve.
   */
  readonly diskReserveBytes: number;
  /** Time series: size of the points in memory at which they are written to immutable blocks. */
  readonly seriesHeadBytes: number;
  /** Time series: maximum number of series per database, or 0 for no limit. */
  readonly seriesPerDatabaseMax: number;
  /** Time series: maximum number of values per tag of a measurement, or 0 for no limit. */
  readonly valuesPerTagMax: number;
  /** Maximum run time of a query, or 0 for no limit. */
  readonly queryTimeoutMs: number;
  /** Maximum number of concurrent queries. Here and in the limits below, 0 means no limit. */
  readonly queryConcurrentMax: number;
  /** Maximum number of series that a query may read. */
  readonly querySeriesMax: number;
  /** Maximum number of points that a query may read. */
  readonly queryPointsMax: number;
  /** Maximum number of GROUP BY time() windows per result series. */
  readonly queryBucketsMax: number;
  /** Maximum number of values that a function such as median() may hold in memory. */
  readonly queryHeldMax: number;
  /** Maximum memory of all queries together. */
  readonly queryMemoryBytes: number;
  /** Maximum number of rows in a query result. */
  readonly queryRowsMax: number;
  /** Maximum number of keys, fields or other items in one command. */
  readonly commandItemsMax: number;
  /**
   * Maximum number of steps of a Lua script. The limits of scripts cannot be turned off: here, for
   * the memory and for the time, 0 means a limit that grows with the data that the script reads.
   */
  readonly scriptStepsMax: number;
  /** Maximum memory of a script. */
  readonly scriptMemoryBytes: number;
  /** Maximum number of nested calls in a script. */
  readonly scriptDepthMax: number;
  /** Maximum processor time of a script. */
  readonly scriptTimeoutMs: number;
}

/** The defaults if memory is ample. */
export const defaultEngineSettings: EngineSettings = Object.freeze({
  nodeId: "node-1",
  segmentBytes: 512 * 1024 * 1024,
  indexIntervalBytes: 64 * 1024,
  fsyncMode: "batch",
  flushIntervalMs: 100,
  logKeptBytes: 0,
  tickMs: 1,
  wheelSize: 1024,
  partitionCount: 8,
  ackTimeoutMs: 30_000,
  maxRetries: 5,
  retryBackoffMs: 1_000,
  deadLetterRetentionMs: 0,
  maxCredits: 10_000,
  dedupTtlMs: 168 * 60 * 60 * 1_000,
  memoryBytes: 0,
  memtableBytes: 64 * 1024 * 1024,
  rowCacheBytes: 128 * 1024 * 1024,
  diskReserveBytes: 64 * 1024 * 1024,
  seriesHeadBytes: 64 * 1024 * 1024,
  seriesPerDatabaseMax: 100_000_000,
  valuesPerTagMax: 0,
  queryTimeoutMs: 120_000,
  queryConcurrentMax: 256,
  querySeriesMax: 0,
  queryPointsMax: 0,
  queryBucketsMax: 1_000_000,
  queryHeldMax: 10_000_000,
  queryMemoryBytes: 512 * 1024 * 1024,
  queryRowsMax: 50_000_000,
  commandItemsMax: 0,
  scriptStepsMax: 0,
  scriptMemoryBytes: 0,
  scriptDepthMax: 1_000,
  scriptTimeoutMs: 0,
});

/** Returns the defaults, sized for the memory budget, with `overrides` applied. */
export function resolveEngineSettings(overrides: Partial<EngineSettings> = {}): EngineSettings {
  const full = defaultEngineSettings;
  return Object.freeze({
    ...full,
    ...overrides,
    memtableBytes: overrides.memtableBytes ?? sizeInBudget(full.memtableBytes, overrides),
    rowCacheBytes: overrides.rowCacheBytes ?? sizeInBudget(full.rowCacheBytes, overrides),
    seriesHeadBytes: overrides.seriesHeadBytes ?? sizeInBudget(full.seriesHeadBytes, overrides),
  });
}

/**
 * Returns a size as it would be with ample memory. Limits that refuse work derive from this size,
 * so that a small budget only makes work wait.
 */
export function nominalBytes(
  settings: EngineSettings,
  name: "memtableBytes" | "seriesHeadBytes",
): number {
  const fullBytes = defaultEngineSettings[name];
  return settings[name] === sizeInBudget(fullBytes, settings) ? fullBytes : settings[name];
}

export interface QueryLimits {
  readonly timeoutMs: number;
  readonly concurrentMax: number;
  readonly seriesMax: number;
  readonly pointsMax: number;
  readonly bucketsMax: number;
  readonly heldMax: number;
  readonly rowsMax: number;
}

/** Extracts the limits on time-series queries from the settings. */
export function queryLimits(settings: EngineSettings): QueryLimits {
  return {
    timeoutMs: settings.queryTimeoutMs,
    concurrentMax: settings.queryConcurrentMax,
    seriesMax: settings.querySeriesMax,
    pointsMax: settings.queryPointsMax,
    bucketsMax: settings.queryBucketsMax,
    heldMax: settings.queryHeldMax,
    rowsMax: settings.queryRowsMax,
  };
}

/** Extracts the limits on time-series cardinality from the settings. */
export function seriesCardinalityLimits(settings: EngineSettings): CardinalityLimits {
  return { series: settings.seriesPerDatabaseMax, valuesPerTag: settings.valuesPerTagMax };
}

/** Returns the settings for a topic that is created implicitly by its first event. */
export function topicDefaults(settings: EngineSettings): TopicSettings {
  const { deadLetterRetentionMs } = settings;
  return {
    partitions: settings.partitionCount,
    retentionMs: settings.dedupTtlMs,
    retentionBytes: 0,
    dedupTtlMs: settings.dedupTtlMs,
    maxAttempts: settings.maxRetries + 1,
    ackTimeoutMs: settings.ackTimeoutMs,
    retryBackoffMs: settings.retryBackoffMs,
    ...(deadLetterRetentionMs === 0 ? {} : { deadLetterRetentionMs }),
  };
}
