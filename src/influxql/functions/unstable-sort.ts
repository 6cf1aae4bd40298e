/**
 * Sorts exactly as InfluxDB 1.x does, with the pattern-defeating quicksort of Go's sort package.
 * The sort is unstable, and the resulting order of equal elements is visible in results (the time
 * of percentile() and the value of mode()). Every step therefore follows Go: insertion sort for
 * short ranges, a median of samples as the pivot, and heapsort after too many bad pivots. The sort
 * yields between large steps, and within each pass over a large range.
 */
import { endsStep, STEP_VALUES } from "../select/plan/pacer.ts";
import type { PausableWork } from "../select/plan/pacer.ts";
import { sequentialIndexes } from "./stable-sort.ts";

/** Returns whether the element at index `a` sorts before the element at index `b`. */
type IsLess = (a: number, b: number) => boolean;

/** Ranges of up to this many elements use insertion sort. */
const INSERTED_MAX = 12;
/** For ranges of at least this many elements, the pivot is the median of three medians. */
const NINTHER_MIN = 50;
/**
 * The number of comparisons for a median of medians. If all of them swap, the range looks reversed.
 */
const SWAPS_MAX = 12;
/** The number of out-of-order pairs to fix before a range no longer counts as nearly sorted. */
const REPAIRS_MAX = 5;
/** The sort yields before each step on a range of at least this many elements. */
const PAUSE_MIN = 4096;

/** The state of a partition around the element at `pivot`. The range from `i` to `j` is left. */
interface Partition {
  readonly pivot: number;
  /** Whether elements that equal the pivot belong to the front. */
  readonly isEqualInFront: boolean;
  i: number;
  j: number;
  hasSwapped: boolean;
}

/** Returns the indexes of `count` elements in sorted order. `isLess` takes the original indexes. */
export function* unstableSortIndexes(count: number, isLess: IsLess): PausableWork<Uint32Array> {
  const indexes = sequentialIndexes({ length: count });
  const sorter = new Sorter(indexes, isLess);
  yield* sorter.sort(0, count, 32 - Math.clz32(count));
  return indexes;
}

class Sorter {
  readonly #indexes: Uint32Array;
  readonly #isLessOf: IsLess;
  #swaps = 0;

  constructor(indexes: Uint32Array, isLess: IsLess) {
    this.#indexes = indexes;
    this.#isLessOf = isLess;
  }

  /** Sorts the range from `a` to `b` (exclusive). After `badMax` bad pivots, it uses heapsort. */
  *sort(a: number, b: number, badMax: number): PausableWork<void> {
    let isBalanced = true;
    let isPartitioned = true;
    for (;;) {
      const length = b - a;
      if (length >= PAUSE_MIN) yield;
      if (length <= INSERTED_MAX) return this.#insert(a, b);
      if (badMax === 0) return yield* this.#heapSort(a, b);
      if (!isBalanced) {
        this.#breakPatterns(a, b);
        badMax--;
      }
      let pivot = this.#choosePivot(a, b);
      const isReversed = this.#swaps === SWAPS_MAX;
      if (isReversed) {
        this.#indexes.subarray(a, b).reverse();
        pivot = b - 1 - (pivot - a);
      }
      const mayBeSorted = isReversed || this.#swaps === 0;
      if (isBalanced && isPartitioned && mayBeSorted && (yield* this.#repair(a, b))) return;
      // If the pivot is the minimum, the elements that equal it are moved to the front and are done.
      const isEqualInFront = a > 0 && !this.#isLess(a - 1, pivot);
      this.#swap(a, pivot);
      const partition = { pivot: a, isEqualInFront, i: a + 1, j: b - 1, hasSwapped: false };
      while (!this.#continuePartition(partition)) yield;
      if (isEqualInFront) {
        a = partition.i;
        continue;
      }
      const middle = partition.j;
      this.#swap(middle, a);
      isPartitioned = !partition.hasSwapped;
      const left = middle - a;
      const right = b - middle;
      isBalanced = Math.min(left, right) >= length >> 3;
      if (left < right) {
        yield* this.sort(a, middle, badMax);
        a = middle + 1;
      } else {
        yield* this.sort(middle + 1, b, badMax);
        b = middle;
      }
    }
  }

  #isLess(a: number, b: number): boolean {
    return this.#isLessOf(this.#indexes[a] as number, this.#indexes[b] as number);
  }

  #swap(a: number, b: number): void {
    const indexes = this.#indexes;
    const index = indexes[a] as number;
    indexes[a] = indexes[b] as number;
    indexes[b] = index;
  }

  #insert(a: number, b: number): void {
    for (let from = a + 1; from < b; from++) {
      for (let i = from; i > a && this.#isLess(i, i - 1); i--) this.#swap(i, i - 1);
    }
  }

  *#heapSort(a: number, b: number): PausableWork<void> {
    const count = b - a;
    for (let i = (count - 1) >> 1; i >= 0; i--) {
      this.#siftDown(i, count, a);
      if (i % PAUSE_MIN === 0) yield;
    }
    for (let i = count - 1; i >= 0; i--) {
      this.#swap(a, a + i);
      this.#siftDown(0, i, a);
      if (i % PAUSE_MIN === 0) yield;
    }
  }

  #siftDown(from: number, count: number, first: number): void {
    for (let root = from; ;) {
      let child = 2 * root + 1;
      if (child >= count) return;
      if (child + 1 < count && this.#isLess(first + child, first + child + 1)) child++;
      if (!this.#isLess(first + root, first + child)) return;
      this.#swap(first + root, first + child);
      root = child;
    }
  }

  /** Swaps three middle elements with pseudo-random others. The choice is deterministic. */
  #breakPatterns(a: number, b: number): void {
    const length = b - a;
    const mask = (1n << BigInt(32 - Math.clz32(length))) - 1n;
    let random = BigInt(length);
    const middle = a + (length >> 2) * 2;
    for (let i = 0; i < 3; i++) {
      random = BigInt.asUintN(64, random ^ (random << 13n));
      random ^= random >> 17n;
      random = BigInt.asUintN(64, random ^ (random << 5n));
      const other = Number(random & mask);
      this.#swap(middle - 1 + i, a + (other >= length ? other - length : other));
    }
  }

  /** Returns a pivot, and sets `#swaps` to the number of compared pairs that were out of order. */
  #choosePivot(a: number, b: number): number {
    const quarter = (b - a) >> 2;
    this.#swaps = 0;
    let indexes = [a + quarter, a + quarter * 2, a + quarter * 3] as const;
    if (b - a >= NINTHER_MIN) {
      const [one, two, three] = indexes;
      const around = (at: number): number => this.#median(at - 1, at, at + 1);
      indexes = [around(one), around(two), around(three)];
    }
    return this.#median(...indexes);
  }

  #median(a: number, b: number, c: number): number {
    if (this.#isSwapped(a, b)) [a, b] = [b, a];
    if (this.#isSwapped(b, c)) [b, c] = [c, b];
    return this.#isSwapped(a, b) ? a : b;
  }

  #isSwapped(a: number, b: number): boolean {
    const isSwapped = this.#isLess(b, a);
    if (isSwapped) this.#swaps++;
    return isSwapped;
  }

  /** Fixes a few misplaced elements, and returns whether the range is now sorted. */
  *#repair(a: number, b: number): PausableWork<boolean> {
    let i = a + 1;
    for (let repairs = 0; repairs < REPAIRS_MAX; repairs++) {
      while (i < b && !this.#isLess(i, i - 1)) if (endsStep(i++)) yield;
      if (i === b) return true;
      if (b - a < NINTHER_MIN) return false;
      this.#swap(i, i - 1);
      if (i - a >= 2) {
        for (let j = i - 1; j > 0 && this.#isLess(j, j - 1); j--) {
          this.#swap(j, j - 1);
          if (endsStep(j)) yield;
        }
      }
      for (let j = i + 1; j < b && this.#isLess(j, j - 1); j++) {
        this.#swap(j, j - 1);
        if (endsStep(j)) yield;
      }
    }
    return false;
  }

  /**
   * Does one step of a partition, and returns whether it is complete. A generator would slow down
   * the many short partitions.
   */
  #continuePartition(partition: Partition): boolean {
    const { pivot, isEqualInFront } = partition;
    let { i, j } = partition;
    const pauseAt = j - i - STEP_VALUES;
    while (i <= j && j - i > pauseAt) {
      if (isEqualInFront ? !this.#isLess(pivot, i) : this.#isLess(i, pivot)) {
        i++;
        continue;
      }
      const least = Math.max(i, i + pauseAt);
      while (j >= least && (isEqualInFront ? this.#isLess(pivot, j) : !this.#isLess(j, pivot))) j--;
      if (j < least) break;
      this.#swap(i++, j--);
      partition.hasSwapped = true;
    }
    partition.i = i;
    partition.j = j;
    return i > j;
  }
}
