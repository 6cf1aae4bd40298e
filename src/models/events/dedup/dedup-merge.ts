/**
 * Chooses the segments of the dedup index to merge, and reads their entries as one sorted stream.
 */
import { assert } from "../../../base/assert.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { SegmentCursor } from "../../segments/merged-cursors.ts";
import { MergedCursors } from "../../segments/merged-cursors.ts";
import { selectSegmentsToMerge } from "../../segments/segments-to-merge.ts";
import type { DedupEntrySource } from "./dedup-segment-writer.ts";
import type { DedupSegment } from "./dedup-segment.ts";
import { DEDUP_ENTRIES_PER_PAGE, readDedupPage } from "./dedup-segment.ts";
import { WORDS_PER_ENTRY } from "./dedup-table.ts";

/** The number of segments of similar size that are merged into one. */
const SEGMENTS_MERGED = 4;
/** When sizes are compared, a smaller segment is treated as having this many entries. */
const ENTRIES_MIN = 4096;
/**
 * Segments with this many entries are no longer merged. Merging them would save little, and a
 * segment cannot drop its oldest ids until its newest ids expire.
 */
const ENTRIES_MAX = 16 * 1024 * 1024;

/** Returns the segments to merge next, or an empty array if too few have a similar size. */
export function dedupSegmentsToMerge(segments: readonly DedupSegment[]): readonly DedupSegment[] {
  const mergeable = segments.filter(({ entries }) => entries < ENTRIES_MAX);
  return selectSegmentsToMerge(mergeable, SEGMENTS_MERGED, ({ entries }) => {
    return Math.max(entries, ENTRIES_MIN);
  });
}

/** Iterates over the entries of a segment, reading one page at a time. */
class DedupSegmentCursor implements SegmentCursor {
  readonly #segment: DedupSegment;
  #page = 0;
  words: Uint32Array = new Uint32Array(0);
  /** The index in `words` at which the current entry starts. */
  at = 0;

  constructor(segment: DedupSegment) {
    this.#segment = segment;
  }

  next(view: ReadView): boolean {
    this.at += WORDS_PER_ENTRY;
    if (this.at < this.words.length) return true;
    if (this.#page * DEDUP_ENTRIES_PER_PAGE >= this.#segment.entries) return false;
    this.words = readDedupPage(view, this.#segment, this.#page++);
    this.at = 0;
    return true;
  }
}

function isBefore(a: DedupSegmentCursor, b: DedupSegmentCursor): boolean {
  const difference = (a.words[a.at] as number) - (b.words[b.at] as number);
  if (difference !== 0) return difference < 0;
  return (a.words[a.at + 1] as number) < (b.words[b.at + 1] as number);
}

export class DedupMergeSource implements DedupEntrySource {
  readonly segments: readonly DedupSegment[];
  readonly entries: number;
  readonly #merged: MergedCursors<DedupSegmentCursor>;

  constructor(view: ReadView, segments: readonly DedupSegment[]) {
    this.segments = segments;
    this.entries = segments.reduce((sum, segment) => sum + segment.entries, 0);
    const cursors = segments.map((segment) => new DedupSegmentCursor(segment));
    this.#merged = new MergedCursors(view, cursors, isBefore);
  }

  read(into: Uint32Array, tx: Transaction): void {
    for (let filled = 0; filled < into.length; filled += WORDS_PER_ENTRY) {
      const { first } = this.#merged;
      assert(first !== undefined, "No more entries must be read than there are");
      for (let k = 0; k < WORDS_PER_ENTRY; k++)
        into[filled + k] = first.words[first.at + k] as number;
      this.#merged.advance(tx);
    }
  }
}
