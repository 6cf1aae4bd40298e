/**
 * Numbers that can be asked for by their rank. They are sorted in runs as they come, and a rank is
 * found by searching the runs: sorting all at the end would keep others waiting.
 */
import { partitionPoint } from "../../base/partition-point.ts";
import { countWork } from "../../base/work-meter.ts";

/** Numbers that are sorted in one go: about a millisecond. */
const RUN_NUMBERS = 8192;

export class RankedNumbers {
  readonly #runs: Float64Array[] = [];
  #open: number[] = [];
  /** The open ones, until another one comes. */
  #sortedOpen: Float64Array | undefined;

  get count(): number {
    return this.#runs.length * RUN_NUMBERS + this.#open.length;
  }

  /** It must not be NaN. */
  add(number: number): void {
    this.#sortedOpen = undefined;
    if (this.#open.push(number) < RUN_NUMBERS) return;
    countWork(2 * RUN_NUMBERS);
    this.#runs.push(new Float64Array(this.#open).sort());
    this.#open = [];
  }

  /** The smallest has rank 0. There must be one of this rank. */
  at(rank: number): number {
    countWork(64 * this.#runs.length + (this.#sortedOpen === undefined ? this.#open.length : 0));
    this.#sortedOpen ??= new Float64Array(this.#open).sort();
    if (this.#runs.length === 0) return this.#sortedOpen[rank] as number;
    return numberAt([...this.#runs, this.#sortedOpen], rank);
  }
}

/** Each round splits all runs at one number, and goes on with the side that has the rank. */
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
    else [runs, rank] = [runs.map((run, at) => run.subarray(upTo[at])), rank - sum(upTo)];
  }
}

function sum(counts: readonly number[]): number {
  return counts.reduce((all, count) => all + count, 0);
}
