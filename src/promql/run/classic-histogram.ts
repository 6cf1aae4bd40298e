/**
 * The cumulative buckets of a classic histogram at one step. Observations are assumed to be evenly
 * spread within a bucket. The lowest bucket starts at 0 if its bound is positive.
 */
import { invalidQuantileResult } from "./quantile.ts";

/** A smaller relative difference between two counts is a rounding error of rate() or sum(). */
const COUNT_TOLERANCE = 1e-12;

export class ClassicHistogram {
  readonly #bounds: Float64Array;
  readonly #counts: Float64Array;
  /** The number of buckets. Setting it to 0 starts the next step. */
  size = 0;
  /** Whether quantile() has ever had to raise a count that was below the previous bucket's. */
  wasRepaired = false;

  constructor(bounds: Float64Array, counts: Float64Array) {
    this.#bounds = bounds;
    this.#counts = counts;
  }

  /** Bounds must ascend. Two spellings of a bound, such as 1 and 1.0, form one bucket. */
  add(bound: number, count: number): void {
    const last = this.size - 1;
    if (last >= 0 && this.#bound(last) === bound) {
      this.#counts[last] = this.#count(last) + count;
    } else {
      this.#bounds[this.size] = bound;
      this.#counts[this.size++] = count;
    }
  }

  quantile(quantile: number): number {
    const invalid = invalidQuantileResult(quantile);
    if (invalid !== undefined) return invalid;
    const last = this.size - 1;
    if (last < 1 || this.#bound(last) !== Infinity) return NaN;
    this.#makeMonotonic();
    if (this.#count(last) === 0) return NaN;
    const rank = quantile * this.#count(last);
    for (let at = 0, start = 0, below = 0; at < last; at++) {
      const bound = this.#bound(at);
      const count = this.#count(at);
      if (count >= rank) {
        if (at === 0 && bound <= 0) return bound;
        return start + (bound - start) * ((rank - below) / (count - below));
      }
      start = bound;
      below = count;
    }
    return this.#bound(last - 1);
  }

  fraction(lower: number, upper: number): number {
    const total = this.#count(this.size - 1);
    if (this.#bound(this.size - 1) !== Infinity || total === 0) return NaN;
    if (Number.isNaN(lower) || Number.isNaN(upper)) return NaN;
    if (lower >= upper) return 0;
    return (Math.min(total, this.#rankOf(upper)) - Math.min(total, this.#rankOf(lower))) / total;
  }

  /** Estimates the number of observations up to a value. */
  #rankOf(value: number): number {
    let start = this.#bound(0) > 0 ? 0 : -Infinity;
    let below = 0;
    for (let at = 0; at < this.size && value > start; at++) {
      const bound = this.#bound(at);
      const count = this.#count(at);
      if (value < bound) {
        if (start === -Infinity) return count;
        return below + (count - below) * ((value - start) / (bound - start));
      }
      start = bound;
      below = count;
    }
    return below;
  }

  #makeMonotonic(): void {
    for (let at = 1; at < this.size; at++) {
      const below = this.#count(at - 1);
      const count = this.#count(at);
      const noise = COUNT_TOLERANCE * (Math.abs(count) + Math.abs(below));
      const isNoise = Math.abs(count - below) < noise;
      if (isNoise || count < below) this.#counts[at] = below;
      if (!isNoise && count < below) this.wasRepaired = true;
    }
  }

  #bound(index: number): number {
    return this.#bounds[index] as number;
  }

  #count(index: number): number {
    return this.#counts[index] as number;
  }
}
