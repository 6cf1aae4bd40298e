/**
 * Defines the engine's metrics:
 *
 * - Counters and timings are reported to an EngineMetrics as they occur. To add one, add an entry
 *   to a table below and a call at the place to be measured.
 * - Gauges are read on demand through stats().
 *
 * Layers below the server use no metrics library; server/metrics formats both kinds for Prometheus.
 */

/** The engine's counters and their help texts. */
export const engineCounters = {
  eventsPublished: "Events stored",
  eventsDuplicate: "Published events rejected as duplicates: their id is known",
  eventsRejected: "Published events rejected as invalid",
  eventsCancelled: "Events cancelled or replaced before they were done",
  eventsDelivered: "Events delivered to a consumer, counting every attempt",
  eventsAcknowledged: "Events acknowledged by a consumer",
  eventsFailed: "Events rejected by a consumer, or not acknowledged in time",
  eventsTimedOut: "Events not acknowledged in time (also counted as failed)",
  eventsDeadLettered: "Events that have exhausted their attempts",
  eventsRemoved: "Events removed by retention",
  scheduleRuns: "Events published by recurring schedules",
  memtableFlushes: "Memtables written into the base tree",
  transactionConflicts: "COMMITs rejected because another transaction changed what was read",
  transactionTimeouts: "Transactions rolled back after the idle timeout",
  watchConflicts: "EXECs that did nothing because a watched key had changed",
  damagedReads: "Reads that found damaged data in the store: see the log",
  writesRefused: "Writes rejected because the database is read-only",
  loginsRefused: "Logins refused, over all protocols: wrong passwords, users and API keys",
  documentsReturned: "Documents returned by queries",
  documentsInserted: "Documents inserted",
  documentsUpdated: "Documents changed or replaced",
  documentsDeleted: "Documents deleted, including by TTL indexes",
  documentsExpired: "Documents deleted by TTL indexes (also counted as deleted)",
  documentsExamined: "Documents examined by queries",
  indexKeysExamined: "Index entries examined by document queries",
  snapshotsEnded:
    "Transactions and queries aborted for preventing the reuse of too much disk space",
} as const satisfies Record<string, string>;
export type EngineCounter = keyof typeof engineCounters;

/** Durations measured in milliseconds, each with its help text. */
export const engineTimings = {
  fireLag: "Time from an event's due time to its first delivery",
  commit: "Time from executing a write until it is durable",
  logSync: "Time to make the log durable: fsync or the quorum's acknowledgement",
  memtableFlush: "Time to write a memtable into the base tree",
  recovery: "Time to replay the log when the database was opened",
} as const satisfies Record<string, string>;
export type EngineTiming = keyof typeof engineTimings;

/**
 * Receives the engine's metrics. Its methods run on hot paths, so they must be cheap and never
 * throw.
 */
export interface EngineMetrics {
  /** Adds `by` (default 1) to a counter. */
  count(counter: EngineCounter, by?: number): void;
  /** Records `times` observations (default 1) of `durationMs` each. */
  observe(timing: EngineTiming, durationMs: number, times?: number): void;
}

/** An implementation that discards all metrics. */
export const noMetrics: EngineMetrics = Object.freeze({ count: () => {}, observe: () => {} });

/** The current values of the engine's gauges. */
export interface EngineStats {
  readonly topics: number;
  readonly subscriptions: number;
  readonly schedules: number;
  /** The number of events that are not due yet. */
  readonly eventsPending: number;
  /** The number of due events that are waiting for a consumer. */
  readonly eventsReady: number;
  /** The number of delivered events that have been neither acknowledged nor rejected. */
  readonly eventsInFlight: number;
  readonly deadLetters: number;
  /** The number of open document cursors. */
  readonly documentCursors: number;
  /** The number of open change streams on documents. */
  readonly documentWatches: number;
  /** The number of index builds in progress. */
  readonly indexBuilds: number;
  readonly logBytes: number;
  readonly logSegments: number;
  readonly logFirstIndex: number;
  readonly logHeadIndex: number;
  readonly memtableBytes: number;
  /** The number of transactions that have begun but not yet committed or rolled back. */
  readonly transactionsOpen: number;
  /** The age of the oldest open transaction, or 0 if there is none. */
  readonly transactionAgeMsMax: number;
  /** The age of the oldest snapshot held by a transaction or query, or 0 if there is none. */
  readonly snapshotAgeMsMax: number;
  /** The disk space that cannot be reused because of open snapshots. */
  readonly snapshotPinnedBytes: number;
  readonly storeBytesOnDisk: number;
  readonly storeBytesUsed: number;
  readonly storeRows: number;
  /** 1 if writes are rejected (on a full disk, except those that free space), otherwise 0. */
  readonly readOnly: number;
  /** How far the system clock is behind the newest written timestamp, or 0 if it is not behind. */
  readonly clockBehindMs: number;
  readonly seriesStreams: number;
  /** The largest lag of any continuous query, time-series subscription or stream. */
  readonly standingQueryLagMsMax: number;
  readonly standingQueriesFailing: number;
}

/** Provides the gauges on demand. The open database implements this interface. */
export interface StatsSource {
  /**
   * Returns the gauges. This takes at most a few milliseconds, regardless of the database's size.
   */
  stats(): Promise<EngineStats>;
}
