/**
 * Implements histogram(), which returns a row with the start and count of each non-empty bin. The
 * planner adds the start column as a separate call. Both calls use this accumulator class, so their
 * rows are in the same order.
 */
import { LargeMap } from "../../../base/large-map.ts";
import { mapInSteps, sortInSteps } from "../../../base/steps.ts";
import type { HistogramBinOptions } from "../../functions/histogram.ts";
import { histogramBinStart } from "../../functions/histogram.ts";
import type { AccumulatorState } from "../../shard-point-reader.ts";
import type { Accumulator, AggregateResult, ColumnRowRange } from "./accumulators.ts";
import type { PausableWork } from "../plan/pacer.ts";
import { hasValueAt, columnValueAt } from "../plan/points.ts";
import { QueryError } from "../compile/query-error.ts";

export interface HistogramOptions extends HistogramBinOptions {
  /** Whether the results are the starts of the bins, and not their counts. */
  readonly givesStarts: boolean;
  /** The maximum number of bins in memory, or 0 for no limit. */
  readonly binsMax: number;
}

interface Bin {
  readonly start: number;
  count: number;
}

/** The bins of a window, keyed by their start. */
type Bins = LargeMap<Bin, number>;

export class HistogramAccumulator implements Accumulator {
  readonly #options: HistogramOptions;
  readonly #windows: Bins[] = [];
  #held = 0;

  constructor(options: HistogramOptions) {
    this.#options = options;
  }

  reset(): void {
    this.#windows.length = 0;
    this.#held = 0;
  }

  fold({ column, from, to, slot }: ColumnRowRange): void {
    const bins = (this.#windows[slot] ??= new LargeMap());
    const before = bins.size;
    for (let i = from; i < to; i++) {
      if (!hasValueAt(column, i)) continue;
      const start = histogramBinStart(Number(columnValueAt(column, i)), this.#options);
      if (start !== undefined) addToBin(bins, start, 1);
    }
    this.#hold(bins.size - before);
  }

  save(slot: number, state: AccumulatorState): void {
    const bins = this.#windows[slot]?.values() ?? [];
    state.push(bins.length);
    for (const { start, count } of bins) state.push(start, count);
  }

  merge(slot: number, state: Readonly<AccumulatorState>, at: number): number {
    const bins = (this.#windows[slot] ??= new LargeMap());
    const before = bins.size;
    const end = at + 1 + 2 * Number(state[at]);
    for (let i = at + 1; i < end; i += 2) {
      addToBin(bins, Number(state[i]), Number(state[i + 1]));
    }
    this.#hold(bins.size - before);
    return end;
  }

  #hold(bins: number): void {
    this.#held += bins;
    const { binsMax } = this.#options;
    if (binsMax === 0 || this.#held <= binsMax) return;
    throw new QueryError(`max-select-values limit exceeded: (${this.#held}/${binsMax})`);
  }

  foldSummary(): boolean {
    return false;
  }

  *results(slot: number): PausableWork<readonly AggregateResult[]> {
    const unsorted = this.#windows[slot]?.values() ?? [];
    const bins = yield* sortInSteps(unsorted, (a, b) => a.start - b.start);
    const { givesStarts } = this.#options;
    return yield* mapInSteps(bins, ({ start, count }) => ({ value: givesStarts ? start : count }));
  }
}

function addToBin(bins: Bins, start: number, count: number): void {
  const bin = bins.get(start);
  // Adding 0 turns a start of -0 into 0.
  if (bin === undefined) bins.add(start, { start: start + 0, count });
  else bin.count += count;
}
