/** Binary search with a predicate. Hot paths inline their own loops to avoid the callback. */

/**
 * Returns the number of leading items that satisfy `holds`. The predicate must be false for all
 * later items.
 */
export function partitionPoint<T>(items: ArrayLike<T>, holds: (item: T) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}
