/**
 * The types for the result of a SELECT and for the context in which it runs. Times are bigint
 * nanoseconds since 1970. Integers are doubles in the safe range, and bigints outside it.
 */
import type { CancelSignal } from "../base/cancellation.ts";
import type { ColumnType } from "./column-type.ts";
import type { MemoryAccount } from "./memory-account.ts";
import type { ShardPointReader } from "./shard-point-reader.ts";
import type { SelectDataSource } from "./select-data-source.ts";

export type CellValue = number | bigint | string | boolean | null;

/**
 * A run of rows of one result series. The chunks of a series are consecutive, and `isPartial` is
 * true if the next chunk continues the same series.
 */
export interface SeriesChunk {
  readonly name: string;
  /** The GROUP BY tags, sorted by name. */
  readonly tags: readonly (readonly [string, string])[];
  readonly columns: readonly string[];
  readonly types: readonly ColumnType[];
  readonly rows: readonly (readonly CellValue[])[];
  readonly isPartial: boolean;
  /** The zone from tz() in which times are displayed. */
  readonly timeZone?: string;
}

/** A series of a result, without its rows. */
export type GroupNameAndTags = Pick<SeriesChunk, "name" | "tags">;

/**
 * A time span to compute so that its rows match those of a query over all time (see
 * window-dependencies.ts).
 */
export interface IncrementalSelectSpan {
  /** The bounds of the span, which must be window boundaries. `to` is exclusive. */
  readonly from: bigint;
  readonly to: bigint;
  /** The longest gap between points across which neighboring values are still used. */
  readonly gapNs: bigint;
}

/** The resource limits of a SELECT. A value of 0 means unlimited. */
export interface SelectLimits {
  readonly seriesMax: number;
  readonly pointsMax: number;
  readonly bucketsMax: number;
  /**
   * The maximum number of values buffered by a function that needs a whole window, like median().
   */
  readonly heldMax: number;
  /** The maximum number of rows per chunk. */
  readonly chunkRows: number;
}

export interface SelectContext {
  readonly data: SelectDataSource;
  /** The shards from which points are read. If omitted, points are read from `data`. */
  readonly shards?: ShardPointReader | undefined;
  /** The database for sources that do not name one, or "" if there is none. */
  readonly database: string;
  /** The policy for sources that do not name one. "" selects the database's default policy. */
  readonly policy: string;
  /** The value of now(), in nanoseconds since 1970. */
  readonly now: bigint;
  readonly limits: SelectLimits;
  /** The account to which the query's memory usage is charged. */
  readonly memory: MemoryAccount;
  /** Lets tests override the number of series above which each series is read in small pages. */
  readonly fewSeries?: number;
  /** Lets tests override the total number of values that are buffered when reading in pages. */
  readonly pagedValues?: number;
  /** Selects the groups to compute. If omitted, all groups are computed. */
  readonly wants?: ((group: GroupNameAndTags) => boolean) | undefined;
  /**
   * The time span that a GROUP BY time query computes, reading neighboring windows as needed (see
   * window-dependencies.ts). If omitted, its condition sets the range.
   */
  readonly seamless?: IncrementalSelectSpan | undefined;
  /** Cancels the query, which then fails with the signal's reason. */
  readonly signal: CancelSignal;
  /** Yields to the event loop so that other work can run. */
  readonly pause: () => Promise<void>;
  /** Returns a monotonic time in milliseconds. */
  readonly clock: () => number;
  /** Returns a random number between 0 and 1 for sample(). */
  readonly random: () => number;
  /** Sends a warning to the user. */
  readonly warn: (message: string) => void;
}
