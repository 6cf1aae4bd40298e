/**
 * Operations on sets of series ids, which are ascending Uint32Arrays without duplicates. The
 * functions do not modify their arguments unless noted. Each takes one step; series-id-steps.ts and
 * series-id-union.ts handle sets that grow with the stored data.
 */

export type SeriesIds = Uint32Array;

export const emptySeriesIds: SeriesIds = new Uint32Array(0);

/** The number of ids that a simple loop handles between two chances to pause. */
export const IDS_PER_STEP = 16_384;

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

/** Divides a set into consecutive parts without copying it. An empty set has no parts. */
export function* splitIds(ids: SeriesIds, partSize = IDS_PER_STEP): Iterable<SeriesIds> {
  for (let at = 0; at < ids.length; at += partSize) yield ids.subarray(at, at + partSize);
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

/** Returns the ids that are in either set. */
export function mergeIds(a: SeriesIds, b: SeriesIds): SeriesIds {
  const all = new Uint32Array(a.length + b.length);
  let count = 0;
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const x = a[i] ?? Infinity;
    const y = b[j] ?? Infinity;
    all[count++] = Math.min(x, y);
    if (x <= y) i++;
    if (y <= x) j++;
  }
  return count === all.length ? all : all.subarray(0, count);
}
