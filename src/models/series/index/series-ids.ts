/**
 * Operations on sets of series ids, which are ascending Uint32Arrays without duplicates. The
 * functions do not modify their arguments unless noted.
 */

export type SeriesIds = Uint32Array;

export const emptySeriesIds: SeriesIds = new Uint32Array(0);

/** If one set is this many times smaller than the other, binary search replaces a linear merge. */
const SPARSE = 16;

/** Returns the first index at or after `low` whose id is not less than `id`. */
export function lowerBoundOfId(ids: SeriesIds, id: number, low = 0): number {
  let high = ids.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ids[middle] as number) < id) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the ids in ascending order. An array that is already sorted is not copied. */
export function toSortedSeriesIds(ids: Iterable<number>): SeriesIds {
  const all = ids instanceof Uint32Array ? ids : Uint32Array.from(ids);
  for (let i = 1; i < all.length; i++) {
    if ((all[i] as number) < (all[i - 1] as number)) return all.slice().sort();
  }
  return all;
}

export function hasId(ids: SeriesIds, id: number): boolean {
  return ids[lowerBoundOfId(ids, id)] === id;
}

/** Returns the ids that are in both sets. */
export function intersectIds(a: SeriesIds, b: SeriesIds): SeriesIds {
  const [few, many] = a.length <= b.length ? [a, b] : [b, a];
  const both = new Uint32Array(few.length);
  let count = 0;
  const isSparse = few.length * SPARSE < many.length;
  let at = 0;
  for (let i = 0; i < few.length; i++) {
    const id = few[i] as number;
    if (isSparse) at = lowerBoundOfId(many, id, at);
    else while (at < many.length && (many[at] as number) < id) at++;
    if (at === many.length) break;
    if (many[at] === id) both[count++] = id;
  }
  return both.slice(0, count);
}

/** Returns the ids that are in `a` but not in `b`. Returns `a` itself if `b` is empty. */
export function subtractIds(a: SeriesIds, b: SeriesIds): SeriesIds {
  if (b.length === 0) return a;
  const rest = new Uint32Array(a.length);
  const isSparse = a.length * SPARSE < b.length;
  let count = 0;
  let at = 0;
  for (let i = 0; i < a.length; i++) {
    const id = a[i] as number;
    if (isSparse) at = lowerBoundOfId(b, id, at);
    else while (at < b.length && (b[at] as number) < id) at++;
    if (b[at] !== id) rest[count++] = id;
  }
  return rest.slice(0, count);
}

/** The minimum number of ids for sorting with a bitmap, provided that they are dense enough. */
const BITS_FROM = 4096;
/** The maximum average gap between ids for sorting with a bitmap. */
const SPARSE_MAX = 256;

/** Sorts and deduplicates ids, using a bitmap if they are dense enough. */
function sortWithBitmap(ids: SeriesIds): SeriesIds {
  let min = Number.POSITIVE_INFINITY;
  let max = 0;
  for (let i = 0; i < ids.length; i++) {
    min = Math.min(min, ids[i] as number);
    max = Math.max(max, ids[i] as number);
  }
  if (max - min > ids.length * SPARSE_MAX) {
    ids.sort();
    return ids.filter((id, index) => index === 0 || id !== ids[index - 1]);
  }
  const bits = new Uint32Array(((max - min) >>> 5) + 1);
  for (let i = 0; i < ids.length; i++) {
    const bit = (ids[i] as number) - min;
    bits[bit >>> 5] = (bits[bit >>> 5] as number) | (1 << (bit & 31));
  }
  let count = 0;
  for (let word = 0; word < bits.length; word++) {
    for (let rest = bits[word] as number; rest !== 0; rest &= rest - 1) {
      ids[count++] = min + word * 32 + 31 - Math.clz32(rest & -rest);
    }
  }
  return ids.slice(0, count);
}

/** Returns the ids that are in any of the sets. */
export function unionIds(sets: readonly SeriesIds[]): SeriesIds {
  if (sets.length === 0) return emptySeriesIds;
  if (sets.length === 1) return (sets[0] as SeriesIds).slice();
  let length = 0;
  for (const set of sets) length += set.length;
  const all = new Uint32Array(length);
  let end = 0;
  let isAscending = true;
  for (const set of sets) {
    if (end > 0 && set.length > 0 && (set[0] as number) <= (all[end - 1] as number)) {
      isAscending = false;
    }
    all.set(set, end);
    end += set.length;
  }
  if (isAscending) return all;
  return sortAndDeduplicateIds(all);
}

/** Sorts and deduplicates ids. The argument may be overwritten. */
export function sortAndDeduplicateIds(ids: SeriesIds): SeriesIds {
  if (ids.length >= BITS_FROM) return sortWithBitmap(ids);
  ids.sort();
  return ids.filter((id, index) => index === 0 || id !== ids[index - 1]);
}
