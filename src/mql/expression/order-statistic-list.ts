/**
 * A collection of numbers that supports selection by rank. Numbers are sorted in runs as they are
 * added, and a rank is found by searching the runs, because one large sort at the end would block
 * the event loop.
 */
import { partitionPoint } from "../../base/partition-point.ts";
import { countCpuWork } from "../../base/work-meter.ts";

/** The length of a run. Sorting one run takes about a millisecond. */
const RUN_NUMBERS = 8192;

export class OrderStatisticList {
  readonly #runs: Float64Array[] = [];
  #open: number[] = [];
  /** A sorted copy of the incomplete run, cached until the next add(). */
  #sortedOpen: Float64Array | undefined;

  get count(): number {
    return this.#runs.length * RUN_NUMBERS + this.#open.length;
  }

  /** Adds a number, which must not be NaN. */
  add(number: number): void {
    this.#sortedOpen = undefined;
    if (this.#open.push(number) < RUN_NUMBERS) return;
    countCpuWork(2 * RUN_NUMBERS);
    this.#runs.push(new Float64Array(this.#open).sort());
    this.#open = [];
  }

  /**
   * Returns the number with the given rank, where the smallest has rank 0. `rank` must be less than
   * `count`.
   */
  at(rank: number): number {
    countCpuWork(64 * this.#runs.length + (this.#sortedOpen === undefined ? this.#open.length : 0));
    this.#sortedOpen ??= new Float64Array(this.#open).sort();
    if (this.#runs.length === 0) return this.#sortedOpen[rank] as number;
    return numberAt([...this.#runs, this.#sortedOpen], rank);
  }
}

/**
 * Selects a rank from sorted runs. Each iteration splits all runs at a pivot and keeps the side
 * that contains the rank.
 */
function numberAt(all: readonly Float64Array[], wanted: number): number {
  let runs = all;
  let rank = wanted;
  for (;;) {
    runs = runs.filter(({ length }) => length > 0);
    const middles = new Float64Array(runs.map((run) => run[run.length >> 1] as number)).sort();
    const pivot = middles[middles.length >> 1] as number;
    const below = runs.map((run) => partitionPoint(run, (number) => number < pivot));
    const upTo = runs.map((run) => partitionPoint(run, (number) => number <= pivot));
    if (rank < sum(below)) runs = runs.map((run, at) => run.subarray(0, below[at]));
    else if (rank < sum(upTo)) return pivot;
    else {
      runs = runs.map((run, at) => run.subarray(upTo[at]));
      rank -= sum(upTo);
    }
  }
}

function sum(counts: readonly number[]): number {
  return counts.reduce((all, count) => all + count, 0);
}
