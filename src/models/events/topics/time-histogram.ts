/**
 * A histogram over time with bounded memory. Its intervals are one millisecond wide while there are
 * few distinct times, and then widen to a second, a minute and so on.
 */

/**
 * The possible widths of the histogram's intervals. Each width divides the next, so intervals can
 * be merged exactly.
 */
const WIDTHS_MS = [1, 1e3, 6e4, 6e5, 36e5, 864e5, 864e7, 864e9] as const;
/** The maximum number of histogram intervals, which is enough for a month at one per minute. */
const SLOTS_MAX = 50_000;

/** A time range for which only the total count is known. */
export interface HistogramInterval {
  readonly from: number;
  readonly to: number;
  readonly count: number;
}

export class TimeHistogram {
  #level = 0;
  /** The count of each interval, keyed by floor(time / width). */
  #counts = new Map<number, number>();

  /** Adds `count` at the given time. A negative count removes items. */
  add(time: number, count: number): void {
    const slot = Math.floor(time / this.#widthMs);
    const sum = (this.#counts.get(slot) ?? 0) + count;
    if (sum === 0) this.#counts.delete(slot);
    else this.#counts.set(slot, sum);
    if (this.#counts.size === 0) this.#level = 0;
    while (this.#counts.size > SLOTS_MAX) this.#widen();
  }

  /**
   * Adds the histogram's counts to `bins`, where bin i covers the times from edges[i] to edges[i +
   * 1]. Intervals that straddle an edge are returned instead of added.
   */
  addTo(edges: readonly number[], bins: number[]): HistogramInterval[] {
    const cut: HistogramInterval[] = [];
    const width = this.#widthMs;
    this.#counts.forEach((count, slot) => {
      const from = slot * width;
      const bin = binIndexOf(edges, from);
      if ((edges[bin + 1] ?? Number.POSITIVE_INFINITY) < from + width) {
        cut.push({ from, to: from + width, count });
      } else if (bin >= 0 && bin < bins.length) bins[bin] = (bins[bin] as number) + count;
    });
    return cut;
  }

  get #widthMs(): number {
    return WIDTHS_MS[this.#level] as number;
  }

  #widen(): void {
    const before = this.#widthMs;
    this.#level++;
    const factor = this.#widthMs / before;
    const counts = new Map<number, number>();
    this.#counts.forEach((count, slot) => {
      const wider = Math.floor(slot / factor);
      counts.set(wider, (counts.get(wider) ?? 0) + count);
    });
    this.#counts = counts;
  }
}

/**
 * Returns the index of the last bin boundary at or before `time`, or -1 if there is none. `edges`
 * must be ascending.
 */
export function binIndexOf(edges: readonly number[], time: number): number {
  let low = 0;
  let high = edges.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((edges[middle] as number) <= time) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/**
 * Distributes an interval's count over the bins that it overlaps, assuming evenly distributed
 * times.
 */
export function distributeOverBins(
  slot: HistogramInterval,
  edges: readonly number[],
  bins: number[],
): void {
  const { from, to, count } = slot;
  if (count === 0) return;
  const before = (edge: number): number => {
    return Math.round((count * (Math.min(Math.max(edge, from), to) - from)) / (to - from));
  };
  for (let bin = Math.max(0, binIndexOf(edges, from)); bin < bins.length; bin++) {
    const start = edges[bin] as number;
    if (start >= to) break;
    bins[bin] = (bins[bin] as number) + before(edges[bin + 1] as number) - before(start);
  }
}
