/**
 * The interface through which the query executor and other readers get points from storage.
 *
 * A view is a consistent snapshot of both blocks and recent points, and is valid until it is
 * released. A scan returns the points of one series in time order, as batches. Times are unique,
 * because the newest value of each field has already been chosen. Batches do not overlap, and each
 * lies in one window. A batch decodes a column on demand, and can often return the column's summary
 * without decoding it.
 */
import type { Column } from "./column.ts";

export interface ScanRange {
  /** The inclusive bounds of the scan, in nanoseconds since 1970. */
  readonly from: bigint;
  readonly to: bigint;
  /** Whether the newest batch comes first. The points within a batch are always ascending. */
  readonly descending?: boolean;
  /** A hint that the caller probably needs only the first batch, which is then read separately. */
  readonly takesFew?: boolean;
  /** Whether a long read between two batches yields empty ones, after which the caller can pause. */
  readonly mayPause?: boolean;
}

/** Statistics of a column that are available without decoding its values. */
export interface ColumnSummary {
  readonly count: number;
  /** `min` and `max` are NaN for non-numeric columns. `sum` is either exact or undefined. */
  readonly min: number;
  readonly max: number;
  readonly sum: number | undefined;
}

export interface PointBatch {
  /** The start of the window that the offsets are relative to, in hours since 1970. */
  readonly startHour: number;
  readonly count: number;
  /** The first and last time offsets in nanoseconds, which are available without decoding. */
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** Returns the `count` time offsets in ascending order. */
  offsets(): Float64Array;
  /** Returns the column at an index of the scan's field list, or undefined if no point has it. */
  column(field: number): Column | undefined;
  /** Returns the encoded size of the strings that column() may have to decode, in all columns. */
  textBytes?(): number;
  /**
   * Returns a column's summary, "absent" if no point has the field, or undefined if the column has
   * no stored summary and must be decoded.
   */
  summary(field: number): ColumnSummary | "absent" | undefined;
}

export interface SeriesLocation {
  readonly policyId: number;
  readonly measurementId: number;
  readonly seriesId: number;
}

export interface SeriesReadView {
  /**
   * Returns the points of a series with the given fields. A batch may include points that have none
   * of these fields. With an empty field list, the scan returns only the times of all points.
   */
  scan(series: SeriesLocation, fieldIds: readonly number[], range: ScanRange): Iterable<PointBatch>;
  release(): void;
}
