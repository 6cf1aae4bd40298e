/**
 * A stable merge sort that can yield to the event loop after any comparison, and inside of a long
 * one. It begins with the runs that the input already has, so sorted or reversed input takes one
 * pass.
 */
import { cpuWorkMeter } from "../base/work-meter.ts";
import type { MaybePausableComparison } from "./compare-large.ts";
import { WORK_UNITS_PER_SLICE } from "./pauses.ts";
import type { Pausable } from "./steps.ts";

type Compare<T> = (a: T, b: T) => MaybePausableComparison;

/** Works like toSorted(), but yields to the event loop. A short sort does not yield. */
export function* mergeSortInSteps<T>(items: readonly T[], compare: Compare<T>): Pausable<T[]> {
  const sort = new MergeSort(items, compare);
  let ends = yield* sort.findRuns();
  while (ends.length > 1) ends = yield* sort.mergePairs(ends);
  return sort.items;
}

class MergeSort<T> {
  items: T[];
  #spare: T[] | undefined;
  readonly #compare: Compare<T>;
  #pauseAt = cpuWorkMeter.done + WORK_UNITS_PER_SLICE;

  constructor(items: readonly T[], compare: Compare<T>) {
    this.items = items.slice();
    this.#compare = compare;
  }

  /**
   * Finds the sorted runs and returns their end indexes. Strictly descending runs are reversed in
   * place.
   */
  *findRuns(): Pausable<readonly number[]> {
    const { items } = this;
    const ends: number[] = [];
    for (let start = 0, end = 0; start < items.length; start = end) {
      let isDescending: boolean | undefined;
      for (end++; end < items.length; end++) {
        if (this.#isPauseDue()) yield undefined;
        const order = this.#compare(items[end] as T, items[end - 1] as T);
        const isBefore = (typeof order === "number" ? order : yield* order) < 0;
        if (isBefore !== (isDescending ??= isBefore)) break;
      }
      if (isDescending === true) reverse(items, start, end);
      ends.push(end);
    }
    return ends;
  }

  /** Merges adjacent pairs of runs and returns the end indexes of the merged runs. */
  *mergePairs(ends: readonly number[]): Pausable<readonly number[]> {
    const from = this.items;
    const into = this.#spare ?? from.slice();
    const merged: number[] = [];
    for (let run = 0, at = 0; run < ends.length; run += 2) {
      const middle = ends[run] as number;
      const end = ends[run + 1] ?? middle;
      let left = at;
      let right = middle;
      while (left < middle && right < end) {
        if (this.#isPauseDue()) yield undefined;
        const order = this.#compare(from[right] as T, from[left] as T);
        const isBefore = (typeof order === "number" ? order : yield* order) < 0;
        into[at++] = from[isBefore ? right++ : left++] as T;
      }
      cpuWorkMeter.done += (end - at) >> 3;
      while (left < middle) into[at++] = from[left++] as T;
      while (right < end) into[at++] = from[right++] as T;
      merged.push(end);
    }
    this.items = into;
    this.#spare = from;
    return merged;
  }

  #isPauseDue(): boolean {
    if (++cpuWorkMeter.done < this.#pauseAt) return false;
    this.#pauseAt = cpuWorkMeter.done + WORK_UNITS_PER_SLICE;
    return true;
  }
}

function reverse<T>(items: T[], start: number, end: number): void {
  for (let low = start, high = end - 1; low < high; low++, high--) {
    const item = items[low] as T;
    items[low] = items[high] as T;
    items[high] = item;
  }
}
