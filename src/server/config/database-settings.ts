/** Declares the settings for storage, events, queries and scripts. declaration.ts includes them. */
import { MEMORY_BYTES_MIN } from "../../engine/common/memory-budget.ts";
import { defaultEngineSettings, fsyncModes } from "../../engine/common/settings.ts";
import {
  durationValidator,
  integerValidator,
  enumValidator,
  orAuto,
  sizeValidator,
} from "./setting-checks.ts";
import { formatDuration, formatSize } from "./units.ts";
import type { SettingDeclaration } from "./setting.ts";

const day = 86_400_000;
const year = 366 * day;
const engine = defaultEngineSettings;

export const databaseSettings = {
  "partition-count": {
    form: "number",
    default: String(engine.partitionCount),
    help: "Partitions of a topic that is created by its first event",
    check: integerValidator(1, 1024),
    reload: "yes",
  },
  "segment-size": {
    form: "size",
    default: formatSize(engine.segmentBytes),
    help: "Size at which a log segment file is full",
    check: sizeValidator(2 ** 20, 2 ** 32),
  },
  "log-keep": {
    form: "size",
    default: formatSize(engine.logKeptBytes),
    help: "Amount of log kept for backups with --since; 0B: only what the next start needs",
    check: sizeValidator(0, 2 ** 42),
    plausibleMin: 2 ** 16,
  },
  "index-interval": {
    form: "size",
    default: formatSize(engine.indexIntervalBytes),
    help: "Bytes of log between two entries of a segment's sparse index",
    check: sizeValidator(2 ** 10, 2 ** 26),
  },
  "fsync-mode": {
    form: "mode",
    default: engine.fsyncMode,
    help:
      "every_event: a sync per write; batch: concurrent writes share a sync; " +
      "periodic: writes are acknowledged before the sync, which runs every flush-interval",
    check: enumValidator(fsyncModes),
  },
  "flush-interval": {
    form: "duration",
    default: formatDuration(engine.flushIntervalMs),
    help: "Time between two syncs in fsync-mode periodic",
    check: durationValidator(1, 60_000),
    plausibleMin: 10,
  },
  "tick-ms": {
    form: "duration",
    default: formatDuration(engine.tickMs),
    help: "Scheduler tick: the maximum delay of an event on an idle server",
    check: durationValidator(1, 1_000),
  },
  "wheel-size": {
    form: "number",
    default: String(engine.wheelSize),
    help: "Number of slots in the timing wheel",
    check: integerValidator(16, 2 ** 20),
  },
  "ack-timeout": {
    form: "duration",
    default: formatDuration(engine.ackTimeoutMs),
    help: "Time to acknowledge a delivery; after it, the event is delivered again",
    check: durationValidator(10, day),
    plausibleMin: 1_000,
    reload: "yes",
  },
  "max-retries": {
    form: "number",
    default: String(engine.maxRetries),
    help: "Deliveries after the first one before an event becomes a dead letter",
    check: integerValidator(0, 1_000),
    reload: "yes",
  },
  "retry-backoff": {
    form: "duration",
    default: formatDuration(engine.retryBackoffMs),
    help: "Wait before the first retry; doubles with each one, at most 1 h",
    check: durationValidator(0, 3_600_000),
    plausibleMin: 100,
    reload: "yes",
  },
  "dead-letter-retention": {
    form: "duration",
    default: formatDuration(engine.deadLetterRetentionMs),
    help: "How long dead letters are kept; 0 keeps them until they are purged",
    check: durationValidator(0, 10 * year),
    plausibleMin: 3_600_000,
    reload: "yes",
  },
  "max-credits": {
    form: "number",
    default: String(engine.maxCredits),
    help: "Maximum unacknowledged deliveries per subscription",
    check: integerValidator(1, 100_000),
    reload: "yes",
  },
  "dedup-ttl": {
    form: "duration",
    default: formatDuration(engine.dedupTtlMs),
    help: "How long the id of a finished event is remembered",
    check: durationValidator(0, 10 * year),
    plausibleMin: 3_600_000,
    reload: "yes",
  },
  memory: {
    form: "size",
    default: "auto",
    help: "Memory for all processes together; auto: three quarters of the container or machine",
    check: orAuto(sizeValidator(MEMORY_BYTES_MIN, 2 ** 44)),
  },
  "memtable-size": {
    form: "size",
    default: "auto",
    help: "Rows in memory before they are written to the base tree; auto: up to 64MB, by memory",
    check: orAuto(sizeValidator(2 ** 14, 2 ** 30)),
  },
  "row-cache-size": {
    form: "size",
    default: "auto",
    help: "Cache of rows that were read from the base tree; auto: up to 128MB, by memory",
    check: orAuto(sizeValidator(2 ** 14, 2 ** 30)),
  },
  "disk-reserve": {
    form: "size",
    default: formatSize(engine.diskReserveBytes),
    help: "Disk space reserved for operations that free space; at most an eighth of the disk",
    check: sizeValidator(0, 2 ** 40),
    plausibleMin: 2 ** 16,
  },
  "series-head-size": {
    form: "size",
    default: "auto",
    help: "Points in memory before they are compressed into blocks; auto: up to 64MB, by memory",
    check: orAuto(sizeValidator(2 ** 14, 2 ** 32)),
  },
  "max-series-per-database": {
    form: "number",
    default: String(engine.seriesPerDatabaseMax),
    help: "Time series that a database may have; 0: no limit",
    check: integerValidator(0, 1_000_000_000),
    reload: "yes",
  },
  "max-values-per-tag": {
    form: "number",
    default: String(engine.valuesPerTagMax),
    help: "Values that a tag of a measurement may have; 0: no limit",
    check: integerValidator(0, 1_000_000_000),
    reload: "yes",
  },
  "query-timeout": {
    form: "duration",
    default: formatDuration(engine.queryTimeoutMs),
    help: "Maximum run time of a time-series query; 0s: no limit",
    check: durationValidator(0, 7 * day),
    plausibleMin: 1_000,
    reload: "yes",
  },
  "query-max-concurrent": {
    form: "number",
    default: String(engine.queryConcurrentMax),
    help: "Maximum concurrent time-series queries; 0: no limit",
    check: integerValidator(0, 1_000_000),
    reload: "yes",
  },
  "query-max-series": {
    form: "number",
    default: String(engine.querySeriesMax),
    help: "Series that a SELECT may read; 0: no limit",
    check: integerValidator(0, 1_000_000_000),
    reload: "yes",
  },
  "query-max-points": {
    form: "number",
    default: String(engine.queryPointsMax),
    help: "Points that a SELECT may read; 0: no limit",
    check: integerValidator(0, Number.MAX_SAFE_INTEGER),
    reload: "yes",
  },
  "query-max-buckets": {
    form: "number",
    default: String(engine.queryBucketsMax),
    help: "GROUP BY time() intervals that a SELECT may have per series; 0: no limit",
    check: integerValidator(0, 1_000_000_000),
    reload: "yes",
  },
  "query-max-held": {
    form: "number",
    default: String(engine.queryHeldMax),
    help: "Values that functions such as median() may hold in memory; 0: no limit",
    check: integerValidator(0, 1_000_000_000),
    reload: "yes",
  },
  "query-max-memory": {
    form: "size",
    default: formatSize(engine.queryMemoryBytes),
    help: "Memory that all queries of documents and time series may hold; 0: no limit",
    check: sizeValidator(0, 2 ** 40),
    plausibleMin: 2 ** 16,
    reload: "yes",
  },
  "query-max-rows": {
    form: "number",
    default: String(engine.queryRowsMax),
    help: "Rows that a SELECT may return; 0: no limit",
    check: integerValidator(0, Number.MAX_SAFE_INTEGER),
    reload: "yes",
  },
  "command-max-items": {
    form: "number",
    default: String(engine.commandItemsMax),
    help: "Keys, fields or other items that one command may have, at least 1000; 0: no limit",
    check: integerValidator(0, Number.MAX_SAFE_INTEGER).refine((max) => max === 0 || max >= 1000, {
      error: "0, or a whole number of at least 1000",
    }),
    reload: "yes",
  },
  "script-max-steps": {
    form: "number",
    default: "auto",
    help: "Steps after which a Lua script is rolled back; auto: 200 million, more for much data",
    check: orAuto(integerValidator(10_000, Number.MAX_SAFE_INTEGER)),
    reload: "yes",
  },
  "script-max-memory": {
    form: "size",
    default: "auto",
    help: "Memory that a Lua script may use; auto: 128MB, more for much data",
    check: orAuto(sizeValidator(2 ** 20, 2 ** 30)),
    reload: "yes",
  },
  "script-max-depth": {
    form: "number",
    default: String(engine.scriptDepthMax),
    help: "Nested calls that a Lua script may make",
    check: integerValidator(10, 20_000),
    reload: "yes",
  },
  "script-timeout": {
    form: "duration",
    default: "auto",
    help: "Processor time after which a Lua script is rolled back; auto: 5s, more for much data",
    check: orAuto(durationValidator(1, day)),
    plausibleMin: 100,
    reload: "yes",
  },
} as const satisfies Record<string, SettingDeclaration>;
