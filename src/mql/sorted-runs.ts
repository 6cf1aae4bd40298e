/**
 * Sorting that never takes long at a time: items are sorted in runs of a few thousand as they come,
 * and the runs are merged as they are read. Equal items stay in their order.
 */
import { Heap } from "../base/heap.ts";
import { countWork } from "../base/work-meter.ts";
import { isTurnDue } from "./pauses.ts";
import type { Working } from "./steps.ts";

/** Items that are sorted in one go. */
const RUN_ITEMS = 2048;

/** Comparisons that one item takes part in while it is sorted, and again while it is merged. */
const ITEM_WORK = 12;

type Compare<T> = (a: T, b: T) => number;

interface Run<T> {
  /** Sorted from the end, so that the first item can be taken off. */
  readonly items: T[];
  readonly place: number;
}

export class SortedRuns<T> {
  readonly #compare: Compare<T>;
  readonly #runs: Heap<Run<T>>;
  #open: T[] = [];

  constructor(compare: Compare<T>) {
    this.#compare = compare;
    this.#runs = new Heap((a, b) => {
      return (compare(a.items.at(-1) as T, b.items.at(-1) as T) || a.place - b.place) < 0;
    });
  }

  add(item: T): void {
    this.#open.push(item);
    if (this.#open.length === RUN_ITEMS) this.#closeRun();
  }

  #closeRun(): void {
    const items = this.#open.sort(this.#compare).toReversed();
    this.#runs.push({ items, place: this.#runs.size });
    this.#open = [];
  }

  /** Takes all items out, after the last add(). */
  *sorted(): Iterable<T> {
    if (this.#open.length > 0) this.#closeRun();
    const runs = this.#runs;
    for (let run = runs.peek(); run !== undefined; run = runs.peek()) {
      yield run.items.pop() as T;
      if (run.items.length > 0) runs.replace(run);
      else runs.pop();
    }
  }
}

/** What toSorted() returns; it yields where others may have a turn. */
export function* sortedInSteps<T>(items: readonly T[], compare: Compare<T>): Working<T[]> {
  if (items.length <= RUN_ITEMS) {
    countWork(ITEM_WORK * items.length);
    return items.toSorted(compare);
  }
  const runs = new SortedRuns(compare);
  for (const item of items) {
    runs.add(item);
    countWork(ITEM_WORK);
    if (isTurnDue()) yield undefined;
  }
  const sorted: T[] = [];
  for (const item of runs.sorted()) {
    sorted.push(item);
    countWork(ITEM_WORK);
    if (isTurnDue()) yield undefined;
  }
  return sorted;
}
