/**
 * Sources whose points are rows computed by another query: subqueries, joins and merges.
 */
import type { Tags } from "../../select-data-source.ts";
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";
import type { SourceColumns } from "./expand.ts";
import type { RandomAccessList } from "./list.ts";
import type { PausableWork } from "./pacer.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";

/** One series of the result of a subquery, join or merge. */
export interface RowSourceSeries {
  readonly name: string;
  readonly tags: Tags;
  /** Whether the rows come from selectors, so that groups are concatenated, not merged by time. */
  readonly isUnordered: boolean;
  /**
   * The string columns that order rows with equal times. Remaining ties follow the heap's order. If
   * undefined, the order of the groups decides.
   */
  readonly tieColumns: readonly string[] | undefined;
  /** Returns the rows within the bounds as batches, in the query's time order. */
  batches(bounds: ScanTimeBounds): AsyncIterable<PointBatch>;
}

export interface RowSource {
  readonly columns: SourceColumns;
  /** The column names, in the order of the batches' columns. */
  readonly columnNames: readonly string[];
  /** Returns the source's groups in result order. */
  planGroups(): PausableWork<RandomAccessList<RowSourceSeries>>;
}
