/**
 * A point source is a time-ordered run of points of one series in one window. It comes from a
 * block, a head, or a merge of other sources. Scans, sealing, merging and deletes all use sources.
 */
import type { Column } from "../columns/column.ts";
import type { ColumnSummary } from "../columns/series-scan.ts";

export interface PointSource {
  /** For points with the same time, the source with the higher sequence wins, field by field. */
  readonly sequence: number;
  readonly count: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** The encoded size, if the source is a block. */
  readonly byteLength?: number;
  /** Whether a time may occur more than once, in which case the later point wins. */
  readonly hasRepeats: boolean;
  /** Returns the `count` time offsets in ascending order. The caller must not modify them. */
  offsets(): Float64Array;
  /** Returns the ids of the fields that at least one point has. */
  fieldIds(): readonly number[];
  /** Returns a field's values, or undefined if no point has it. The caller must not modify them. */
  column(fieldId: number): Column | undefined;
  /** Returns the encoded size of the strings that reading these fields may have to decode. */
  textBytes?(fieldIds: readonly number[]): number;
  /** Returns a field's summary, "absent" if no point has it, or undefined if it must be decoded. */
  summary(fieldId: number): ColumnSummary | "absent" | undefined;
}
