/**
 * Computes stddev() from three numbers per window that can be merged across shards: the count, the
 * mean and the sum of squared deviations (Chan, Golub and LeVeque, 1979). InfluxDB 1.x makes two
 * passes over all values instead, so the last digits may differ.
 */
import type { AccumulatorState } from "../../shard-point-reader.ts";
import { hasValueAt, columnValueAt } from "../plan/points.ts";
import type { Accumulator, AggregateResult, ColumnRowRange } from "./accumulators.ts";

type Moments = readonly [count: number, mean: number, squares: number];

const nothing: Moments = [0, 0, 0];

export class StddevAccumulator implements Accumulator {
  readonly #windows: Moments[] = [];

  reset(): void {
    this.#windows.length = 0;
  }

  fold({ column, from, to, slot }: ColumnRowRange): void {
    let [count, mean, squares] = nothing;
    for (let i = from; i < to; i++) {
      if (hasValueAt(column, i)) mean += (Number(columnValueAt(column, i)) - mean) / ++count;
    }
    for (let i = from; i < to; i++) {
      if (hasValueAt(column, i)) squares += (Number(columnValueAt(column, i)) - mean) ** 2;
    }
    this.#add(slot, [count, mean, squares]);
  }

  foldSummary(): boolean {
    return false;
  }

  results(slot: number): readonly AggregateResult[] {
    const [count, , squares] = this.#windows[slot] ?? nothing;
    return count === 0 ? [] : [{ value: count < 2 ? NaN : Math.sqrt(squares / (count - 1)) }];
  }

  save(slot: number, state: AccumulatorState): void {
    state.push(...(this.#windows[slot] ?? nothing));
  }

  merge(slot: number, state: Readonly<AccumulatorState>, at: number): number {
    this.#add(slot, [Number(state[at]), Number(state[at + 1]), Number(state[at + 2])]);
    return at + 3;
  }

  #add(slot: number, more: Moments): void {
    const [count, mean, squares] = more;
    if (count === 0) return;
    const before = this.#windows[slot];
    if (before === undefined) return void (this.#windows[slot] = more);
    const all = before[0] + count;
    const apart = mean - before[1];
    const between = (apart ** 2 * before[0] * count) / all;
    this.#windows[slot] = [all, before[1] + (apart * count) / all, before[2] + squares + between];
  }
}
