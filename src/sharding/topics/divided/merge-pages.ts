/** Merges the pages that several shards return for the same start position into one page. */
import { PageByteBudget } from "../../../models/events/topics/page-size.ts";
import { resolvePageLimit } from "../../../engine/common/page.ts";

/** A position in a listing. Comparing ranks as strings gives the listing's order. */
export interface SortablePosition {
  readonly rank: string;
}

export interface SortedShardPage<Item, Place extends SortablePosition> {
  readonly items: readonly Item[];
  /** The position after each item. */
  readonly places: readonly Place[];
  /** The position at which the next page starts, or undefined on the last page. */
  readonly end: Place | undefined;
}

/**
 * Merges the shards' pages in sort order until the result is full. It never goes past the earliest
 * end of an input page, because that shard's later items are not known yet.
 */
export function mergePages<Item, Place extends SortablePosition>(
  pages: readonly SortedShardPage<Item, Place>[],
  size: { readonly limit: number | undefined; readonly bytesOf: (item: Item) => number },
): SortedShardPage<Item, Place> & { readonly isFull: boolean } {
  const [end] = pages.flatMap((page) => page.end ?? []).sort(byRank);
  const found = pages
    .flatMap(({ items, places }) => items.map((item, at) => ({ item, place: places[at] as Place })))
    .filter(({ place }) => end === undefined || place.rank <= end.rank)
    .sort((a, b) => byRank(a.place, b.place));
  const budget = new PageByteBudget();
  const limit = resolvePageLimit(size.limit);
  const count = found.findIndex(({ item }, at) => at >= limit || !budget.take(size.bytesOf(item)));
  const taken = count < 0 ? found : found.slice(0, count);
  return {
    items: taken.map(({ item }) => item),
    places: taken.map(({ place }) => place),
    end: count < 0 ? end : taken.at(-1)?.place,
    isFull: count >= 0,
  };
}

function byRank(a: SortablePosition, b: SortablePosition): number {
  return a.rank < b.rank ? -1 : Number(a.rank > b.rank);
}
