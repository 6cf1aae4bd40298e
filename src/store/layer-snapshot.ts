/** The read interface of an in-memory layer above the base tree. See layered-view.ts. */
import type { Key } from "../base/key.ts";
import type { ValueOrTombstone } from "./base-tree.ts";
import type { TombstoneSkipRanges } from "./tombstone-skip-ranges.ts";
import type { LayerEntryCursor } from "./merged-rows.ts";
import type { DeletedRanges, RowKeyRange } from "./range-tombstones.ts";

export interface LayerSnapshot {
  /** The number of entries. If it is 0, a scan does not need a cursor for this layer. */
  readonly entryCount: number;
  /** The deleted ranges; undefined when there are none, the usual case. */
  readonly hidden: DeletedRanges | undefined;
  readonly gaps: TombstoneSkipRanges | undefined;
  /**
   * Returns the value, null if this layer deletes the key, or undefined if lower layers must be
   * checked.
   */
  lookup(key: Key): ValueOrTombstone | undefined;
  openCursor(reverse: boolean): LayerEntryCursor;
  /**
   * Records that a scan with this layer on top found only deleted rows in the key range `gap`, so
   * that later scans can skip it.
   */
  addGap(gap: RowKeyRange, tombstones: number): void;
}
