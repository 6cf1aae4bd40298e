/**
 * What the executor asks of the shards when the points are on several. It plans as ever, since
 * names, tags and ids are all in one place; a shard is told which of its series to read, and how.
 * All is plain data. The two ends are spread-groups.ts and read-for-query.ts.
 */
import type { Column } from "../models/series/columns/column.ts";
import type { Call, Expression } from "./ast.ts";
import type { FieldInfo, Tags } from "./select-data.ts";
import type { TimeBounds } from "./select/compile/time-bounds.ts";
import type { BucketOptions } from "./select/run/buckets.ts";
import type { ColumnType } from "./column-type.ts";

export interface PointShards {
  shardOf(seriesId: number): number;
  /** A page for each series. */
  scan(shard: number, request: ScanRequest): Promise<readonly SeriesPage[]>;
  /** A partial result for each group. */
  fold(shard: number, request: FoldRequest): Promise<readonly PartialResult[]>;
}

/** How a SELECT reads the series of a measurement. */
export interface SeriesSource {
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

/** `source` is a place in the request's list. Without tags the condition holds for all points. */
export type AskedSeries = readonly [source: number, id: number, tags?: Tags];

export interface ScanRequest {
  readonly sources: readonly SeriesSource[];
  readonly series: readonly AskedSeries[];
  readonly bounds: TimeBounds;
  /** Of each series. */
  readonly pointsMax: number;
}

/** Points for which the condition holds, with a column for each slot. */
export interface SentPoints {
  readonly startHour: number;
  readonly offsets: Float64Array;
  readonly columns: readonly (Column | undefined)[];
}

/** What was read before the condition was applied. */
export interface ReadCount {
  readonly batches: number;
  readonly points: number;
}

export interface SeriesPage extends ReadCount {
  readonly sent: readonly SentPoints[];
  /** The time at which to go on; undefined: there is no more. */
  readonly next: bigint | undefined;
}

/** A function of windows that each shard can compute for its own points. */
export interface SharedCall {
  readonly call: Call;
  readonly slot: number;
  /** What a shard sends: a few numbers for each window, or the points that may be chosen. */
  readonly sends: "state" | "points";
  readonly isInteger: boolean;
  readonly tagSlots: readonly number[] | undefined;
}

export interface FoldRequest {
  readonly sources: readonly SeriesSource[];
  readonly groups: readonly (readonly AskedSeries[])[];
  readonly buckets: BucketOptions;
  readonly calls: readonly SharedCall[];
  /** See SelectLimits. */
  readonly heldMax: number;
}

/** Values that accumulators have saved, one after the other. */
export type SavedState = (number | bigint | string | boolean | undefined)[];

export interface PartialResult extends ReadCount {
  /** Of the windows that it has; undefined: those are all of a dense grid. */
  readonly starts: readonly bigint[] | undefined;
  /** By call, and in a call by window. */
  readonly state: Readonly<SavedState>;
  /** Each with the place of its series in the group of the request; in the order of reading. */
  readonly chosen: readonly (readonly [place: number, SentPoints])[];
}
