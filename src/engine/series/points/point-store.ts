/**
 * The interface to the stored points. The catalog and the index are always local, but the points
 * are either on this shard (local-point-store.ts) or on several shards (sharded-point-store.ts).
 */
import type { Expression } from "../../../influxql/ast.ts";
import type { FieldInfo, Tags } from "../../../influxql/select-data-source.ts";
import type { PacingContext } from "../../../influxql/select/plan/pacer.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { PointDropScope } from "../../../models/series/points/drop-markers.ts";
import type { UnwrittenFilter } from "../../../models/series/points/written-series-tracker.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ShardPointSnapshots, PointsBySeriesAndTime } from "./point-views.ts";

export interface PointDeleteRequest {
  readonly policyId: number;
  readonly seriesIds: Uint32Array;
  /** The inclusive time range, in Unix nanoseconds. */
  readonly from: bigint;
  readonly to: bigint;
  /** A condition on fields. If omitted, all points in the time range are deleted. */
  readonly where?: FieldCondition | undefined;
  /** If set, only these fields are deleted, along with points that have no other fields. */
  readonly fieldIds?: readonly number[] | undefined;
}

export interface FieldCondition {
  readonly measurementId: number;
  readonly condition: Expression;
  readonly fields: readonly FieldInfo[];
  readonly tags: Pick<ReadonlyMap<number, Tags>, "get">;
}

/**
 * A request to find which of the listed series have no points in the listed retention policies.
 * The ids must be in ascending order.
 */
export interface FindEmptySeriesRequest {
  readonly seriesIds: Uint32Array;
  readonly policyIds: readonly number[];
  /** The windows whose points do not count. */
  readonly ignored: readonly TimeWindowId[];
}

export interface EmptySeries {
  /** The series that were empty when the search began. */
  readonly ids: Uint32Array;
  /** Selects the series that are still empty. If it returns undefined, the search must be repeated. */
  readonly unwritten: UnwrittenFilter;
}

export interface PointStore {
  readonly isSpread: boolean;
  /** Returns a promise to await before the next write if there is backpressure. */
  room(): Promise<void> | undefined;
  /** catchUp(), write(), drop(), seal(), delete() and windows() are documented on `SeriesStorage`. */
  catchUp(): Promise<void>;
  write(tx: Transaction, batch: WriteBatch): void;
  drop(tx: Transaction, what: PointDropScope): void;
  seal(): Promise<void>;
  delete(...deletes: readonly PointDeleteRequest[]): Promise<void>;
  windows(policyId?: number): Promise<readonly TimeWindowId[]>;
  /** Returns the ids of the series that have blocks in the window, in ascending order. */
  seriesIn(at: TimeWindowId): Promise<Uint32Array>;
  /**
   * Deletes individual points, and records in the log which of them existed. See
   * point-removal-log.ts.
   */
  retract(points: PointsBySeriesAndTime): Promise<void>;
  /** Finds the empty series in slices, and tracks their writes until `work` has ended. */
  withEmptySeries<T>(
    what: FindEmptySeriesRequest,
    work: (empty: EmptySeries) => Promise<T>,
  ): Promise<T>;
  /** Whether a search for empty series can ignore more than one window. */
  ignoresSeveralWindows(): Promise<boolean>;
  withWindows(
    policyId: number,
    operation: (tx: Transaction, windows: readonly TimeWindowId[]) => void,
  ): Promise<void>;
  /** Opens snapshots that include all writes acknowledged so far. */
  views(pace: PacingContext): Promise<ShardPointSnapshots>;
}
