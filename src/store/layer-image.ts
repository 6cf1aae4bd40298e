/** What a layer above the base tree shows to readers: see layered-view.ts. */
import type { Key } from "../base/key.ts";
import type { Entry } from "./base-tree.ts";
import type { Gaps } from "./gaps.ts";
import type { EntrySource } from "./merged-rows.ts";
import type { HiddenRanges, Span } from "./range-tombstones.ts";

export interface LayerImage {
  /** 0: a scan need not open a cursor. */
  readonly entryCount: number;
  /** The deleted ranges; undefined when there are none, the usual case. */
  readonly hidden: HiddenRanges | undefined;
  readonly gaps: Gaps | undefined;
  /** The value; null when the key is deleted here; undefined when lower layers decide. */
  lookup(key: Key): Entry | undefined;
  openCursor(reverse: boolean): EntrySource;
  /** A scan with this layer on top has found only so many tombstones in the span. */
  addGap(gap: Span, tombstones: number): void;
}
