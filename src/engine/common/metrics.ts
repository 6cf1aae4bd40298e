/**
 * The engine's metrics:
 *
 * - Counters and timings: the engine reports them to an EngineMetrics as things happen. A new
 *   metric is a new row in the tables below and a call where it happens.
 * - Gauges: stats() returns current sizes and counts, on request.
 *
 * No metrics library below the server layer: server/metrics turns both into Prometheus text.
 */

/** Things counted, each with its help text. */
export const engineCounters = {
  eventsPublished: "Events stored",
  eventsDuplicate: "Published events rejected as duplicates: their id is known",
  eventsRejected: "Published events rejected as invalid",
  eventsCancelled: "Events cancelled before they were done",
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

/** Where the engine reports to. Called on hot paths: cheap, and never throws. */
export interface EngineMetrics {
  /** Adds `by` (default 1) to a counter. */
  count(counter: EngineCounter, by?: number): void;
  /** `times` (default 1) things took `durationMs` each. */
  observe(timing: EngineTiming, durationMs: number, times?: number): void;
}

/** Discards everything. */
export const noMetrics: EngineMetrics = Object.freeze({ count: () => {}, observe: () => {} });

/** Current sizes and counts. */
export interface EngineStats {
  readonly topics: number;
  readonly subscriptions: number;
  readonly schedules: number;
  /** Events not yet due. */
  readonly eventsPending: number;
  /** Events due that wait for a consumer. */
  readonly eventsReady: number;
  /** Events delivered, and neither acknowledged nor rejected. */
  readonly eventsInFlight: number;
  readonly deadLetters: number;
  /** Cursors of queries on documents that wait for their clients. */
  readonly documentCursors: number;
  /** Clients that watch documents. */
  readonly documentWatches: number;
  /** Indexes that are being built. */
  readonly indexBuilds: number;
  readonly logBytes: number;
  readonly logSegments: number;
  readonly logFirstIndex: number;
  readonly logHeadIndex: number;
  readonly memtableBytes: number;
  /** Begun and neither committed nor rolled back. */
  readonly transactionsOpen: number;
  /** Since the oldest of them began; 0 if there is none. */
  readonly transactionAgeMsMax: number;
  /** Since the oldest state was taken that a transaction or query reads; 0 if there is none. */
  readonly snapshotAgeMsMax: number;
  /** Bytes of the disk that cannot be used again because of them. */
  readonly snapshotPinnedBytes: number;
  readonly storeBytesOnDisk: number;
  readonly storeBytesUsed: number;
  readonly storeRows: number;
  /** 1 while nothing can be written, or on a full disk only what frees space; else 0. */
  readonly readOnly: number;
  /** How far the machine's clock is behind the newest time that was written; 0: it is not. */
  readonly clockBehindMs: number;
  readonly seriesStreams: number;
  /** Of continuous queries, subscriptions and streams of time series, the one furthest behind. */
  readonly standingQueryLagMsMax: number;
  readonly standingQueriesFailing: number;
}

/** The pull side; the open database implements it. */
export interface StatsSource {
  /** Costs at most a few ms, whatever the database holds. */
  stats(): Promise<EngineStats>;
}
