/** Binary search with a predicate. Hot paths have their own loops, which call no function. */

/** How many items satisfy `holds`, which must be true for the first items and false after them. */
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
