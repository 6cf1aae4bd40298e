/**
 * Implements histogram(), which returns a row with the start and count of each non-empty bin. The
 * planner adds the start column as a separate call. Both calls use this accumulator class, so their
 * rows are in the same order.
 */
import type { HistogramBinOptions } from "../../functions/histogram.ts";
import { histogramBinStart } from "../../functions/histogram.ts";
import type { AccumulatorState } from "../../shard-point-reader.ts";
import type { Accumulator, AggregateResult, ColumnRowRange } from "./accumulators.ts";
import { hasValueAt, columnValueAt } from "../plan/points.ts";
import { QueryError } from "../compile/query-error.ts";

export interface HistogramOptions extends HistogramBinOptions {
  /** Whether the results are the starts of the bins, and not their counts. */
  readonly givesStarts: boolean;
  /** The maximum number of bins in memory, or 0 for no limit. */
  readonly binsMax: number;
}

export class HistogramAccumulator implements Accumulator {
  readonly #options: HistogramOptions;
  /** For each window, the counts keyed by the start of their bin. */
  readonly #windows: Map<number, number>[] = [];
  #held = 0;

  constructor(options: HistogramOptions) {
    this.#options = options;
  }

  reset(): void {
    this.#windows.length = 0;
    this.#held = 0;
  }

  fold({ column, from, to, slot }: ColumnRowRange): void {
    const counts = (this.#windows[slot] ??= new Map<number, number>());
    const before = counts.size;
    for (let i = from; i < to; i++) {
      if (!hasValueAt(column, i)) continue;
      const start = histogramBinStart(Number(columnValueAt(column, i)), this.#options);
      if (start !== undefined) counts.set(start, (counts.get(start) ?? 0) + 1);
    }
    this.#hold(counts.size - before);
  }

  save(slot: number, state: AccumulatorState): void {
    const counts = this.#windows[slot] ?? new Map<number, number>();
    state.push(counts.size);
    for (const bin of counts) state.push(...bin);
  }

  merge(slot: number, state: Readonly<AccumulatorState>, at: number): number {
    const counts = (this.#windows[slot] ??= new Map<number, number>());
    const before = counts.size;
    const end = at + 1 + 2 * Number(state[at]);
    for (let i = at + 1; i < end; i += 2) {
      const start = Number(state[i]);
      counts.set(start, (counts.get(start) ?? 0) + Number(state[i + 1]));
    }
    this.#hold(counts.size - before);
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

  results(slot: number): readonly AggregateResult[] {
    const bins = [...(this.#windows[slot] ?? [])].toSorted(([a], [b]) => a - b);
    const { givesStarts } = this.#options;
    return bins.map(([start, count]) => ({ value: givesStarts ? start : count }));
  }
}
