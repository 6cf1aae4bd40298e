/**
 * The requests that the executor sends when points are stored on several shards. Planning is
 * unchanged, because names, tags and ids are all on one shard. Each request lists the series that a
 * shard should read, as plain data. sharded-group-reader.ts sends the requests, and
 * read-for-query.ts serves them.
 */
import type { Column } from "../models/series/columns/column.ts";
import type { Call, Expression } from "./ast.ts";
import type { FieldInfo, Tags } from "./select-data-source.ts";
import type { ScanTimeBounds } from "./select/compile/time-bounds.ts";
import type { TimeBucketOptions } from "./select/run/buckets.ts";
import type { ColumnType } from "./column-type.ts";

export interface ShardPointReader {
  shardOf(seriesId: number): number;
  /** Reads one page of points for each requested series. */
  scan(shard: number, request: ScanRequest): Promise<readonly SeriesScanPage[]>;
  /** Computes a partial aggregate for each requested group. */
  fold(shard: number, request: PartialAggregateRequest): Promise<readonly PartialAggregate[]>;
}

/** How a SELECT reads the series of a measurement. */
export interface MeasurementReadSpec {
  readonly policyId: number;
  readonly measurementId: number;
  readonly fields: readonly FieldInfo[];
  readonly columns: {
    readonly fields: ReadonlyMap<string, ColumnType>;
    readonly tags: ReadonlySet<string>;
  };
  readonly slots: readonly { readonly name: string; readonly type: ColumnType }[];
  readonly condition: Expression | undefined;
}

/**
 * A series to read. `source` indexes the request's sources. `tags` is omitted if the condition
 * holds for all points.
 */
export type RequestedSeries = readonly [source: number, id: number, tags?: Tags];

export interface ScanRequest {
  readonly sources: readonly MeasurementReadSpec[];
  readonly series: readonly RequestedSeries[];
  readonly bounds: ScanTimeBounds;
  /** The maximum number of points to return per series. Long strings make pages shorter, or empty. */
  readonly pointsMax: number;
}

/**
 * Points that match the WHERE condition, with a column for each field or tag that the query reads.
 */
export interface SerializedPoints {
  readonly startHour: number;
  readonly offsets: Float64Array;
  readonly columns: readonly (Column | undefined)[];
}

/** The amount of data that was read before the condition was applied. */
export interface BatchAndPointCounts {
  readonly batches: number;
  readonly points: number;
}

export interface SeriesScanPage extends BatchAndPointCounts {
  readonly sent: readonly SerializedPoints[];
  /** The time at which the next page starts, or undefined if this is the last page. */
  readonly next: bigint | undefined;
}

/** An aggregate or selector that each shard can compute over its local points. */
export interface PushedDownAggregateCall {
  readonly call: Call;
  readonly slot: number;
  /**
   * What a shard returns: its accumulator state for each window, or the points that the function
   * might select.
   */
  readonly sends: "state" | "points";
  readonly isInteger: boolean;
  readonly tagSlots: readonly number[] | undefined;
}

export interface PartialAggregateRequest {
  readonly sources: readonly MeasurementReadSpec[];
  readonly groups: readonly (readonly RequestedSeries[])[];
  readonly buckets: TimeBucketOptions;
  readonly calls: readonly PushedDownAggregateCall[];
  /** The maximum number of values that a function may buffer (see SelectLimits). */
  readonly heldMax: number;
}

/** The serialized states of accumulators, concatenated. */
export type AccumulatorState = (number | bigint | string | boolean | undefined)[];

export interface PartialAggregate extends BatchAndPointCounts {
  /**
   * The start times of the result's windows, or undefined if it has every window of the query's
   * time range.
   */
  readonly starts: readonly bigint[] | undefined;
  /** The accumulator states, ordered by call and then by window. */
  readonly state: Readonly<AccumulatorState>;
  /**
   * The candidate points in scan order, each with the index of its series in the requested group.
   */
  readonly chosen: readonly (readonly [place: number, SerializedPoints])[];
}
