/** The memory that the parts of a database hold, in bytes. */
export interface MemoryUse {
  /** The rows that are not in the base tree yet. */
  readonly memtables: number;
  /** The caches of rows and pages that were read from disk. */
  readonly caches: number;
  /** The points of time series that are not compressed yet. */
  readonly seriesHeads: number;
  /** The tables and filters of event ids. */
  readonly eventIds: number;
  readonly queries: number;
}
