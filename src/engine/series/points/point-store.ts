/**
 * Where the points are kept. Catalog and index are always here; the points are in this shard's
 * storage (own-points.ts), or on several shards (spread-points.ts).
 */
import type { Expression } from "../../../influxql/ast.ts";
import type { FieldInfo, Tags } from "../../../influxql/select-data.ts";
import type { Pace } from "../../../influxql/select/plan/pacer.ts";
import type { WindowPlace } from "../../../models/series/catalog/rows.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { DroppedPoints } from "../../../models/series/points/drop.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { PointViews, SinglePoints } from "./point-views.ts";

export interface PointsDelete {
  readonly policyId: number;
  readonly seriesIds: Uint32Array;
  /** Nanoseconds since 1970, both included. */
  readonly from: bigint;
  readonly to: bigint;
  /** Absent: all points between them. */
  readonly where?: FieldCondition | undefined;
  /** Removes only these fields, and the points that have no others. */
  readonly fieldIds?: readonly number[] | undefined;
}

export interface FieldCondition {
  readonly measurementId: number;
  readonly condition: Expression;
  readonly fields: readonly FieldInfo[];
  readonly tags: Pick<ReadonlyMap<number, Tags>, "get">;
}

/** Asks which of the series have no points in these policies, but for those in one window. */
export interface EmptySeries {
  readonly seriesIds: Uint32Array;
  readonly policyIds: readonly number[];
  readonly but?: WindowPlace | undefined;
}

export interface PointStore {
  readonly isSpread: boolean;
  /** What to wait for before the next write. */
  room(): Promise<void> | undefined;
  /** See SeriesStorage for these. */
  write(tx: Transaction, batch: WriteBatch): void;
  drop(tx: Transaction, what: DroppedPoints): void;
  seal(): Promise<void>;
  delete(what: PointsDelete): Promise<void>;
  windows(policyId?: number): Promise<readonly WindowPlace[]>;
  /** Ids of those that have blocks in the window, ascending. */
  seriesIn(at: WindowPlace): Promise<Uint32Array>;
  /** Removes single points, and notes in the log which there were: see removal-note.ts. */
  takeBack(points: SinglePoints): Promise<void>;
  /** Runs an operation with an answer that still holds in it. Durable when it resolves. */
  withEmpty<T>(what: EmptySeries, operation: (tx: Transaction, ids: Uint32Array) => T): Promise<T>;
  withWindows(
    policyId: number,
    operation: (tx: Transaction, windows: readonly WindowPlace[]) => void,
  ): Promise<void>;
  /** With all that was acknowledged until now. */
  views(pace: Pace): Promise<PointViews>;
}
