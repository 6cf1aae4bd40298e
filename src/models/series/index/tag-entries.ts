/** Iterates over the values of a tag and their live series, in entries of bounded size. */
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { SeriesIdUnion, SET_COST } from "./series-id-union.ts";
import type { SeriesIds } from "./series-ids.ts";
import { IDS_PER_STEP, subtractIds } from "./series-ids.ts";
import type { TagSegment } from "./tag-segment.ts";
import { openMergedSegmentCursor } from "./tag-segment.ts";
import type { TagValueBlockReader } from "./tag-value-block.ts";

/** A value of a tag, and some of the series that have it. */
export interface TagEntry {
  readonly value: string;
  /** Returns at least one id. It must be called before the iterator advances. */
  readonly series: () => SeriesIds;
}

/**
 * Entries in the byte order of their values, and undefined wherever the caller may pause. A value
 * can have several consecutive entries, whose ids are not in order with each other.
 */
export type TagEntries = Iterable<TagEntry | undefined>;

export interface TagEntrySource {
  /** The segments must not change in the view during the iteration. */
  readonly segments: readonly TagSegment[];
  readonly deletedIds: SeriesIds;
  /** Converts a value, which is stored as a binary string. */
  readonly decode: (value: string) => string;
}

export function* readTagEntries(
  view: ReadView,
  { segments, deletedIds, decode }: TagEntrySource,
): TagEntries {
  const cursors = openMergedSegmentCursor(view, segments);
  let entry: TagValueBlockReader;
  let ids: SeriesIds | undefined;
  let work = 0;
  const series = (): SeriesIds => {
    if (ids !== undefined) return ids;
    work += entry.count;
    return (ids = subtractIds(entry.readIds(), deletedIds));
  };
  for (; cursors.first !== undefined; cursors.advance(view)) {
    entry = cursors.first.entry;
    ids = undefined;
    const isLive = deletedIds.length === 0 || series().length > 0;
    if (isLive) yield { value: decode(entry.value), series };
    work += SET_COST;
    if (work < IDS_PER_STEP) continue;
    work = 0;
    yield;
  }
}

/** Returns the ids of the series whose value passes the test. */
export function* seriesWithMatchingValue(
  entries: TagEntries,
  matches: (value: string) => boolean,
): Steps<SeriesIds> {
  const union = new SeriesIdUnion();
  for (const entry of entries) {
    if (entry === undefined) yield;
    else if (matches(entry.value)) union.add(entry.series());
  }
  return yield* union.finish();
}

/** Yields each value once, for callers that cannot pause. */
export function* distinctTagValues(entries: TagEntries): Iterable<string> {
  let last: string | undefined;
  for (const entry of entries) {
    if (entry === undefined || entry.value === last) continue;
    last = entry.value;
    yield last;
  }
}
