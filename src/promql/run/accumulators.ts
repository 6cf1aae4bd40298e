/** The aggregations that need only a few numbers per group and step, however many series they read. */
import { correctedSum, meanOf, OVERFLOW_SCALE, roundingError } from "./compensated-sum.ts";
import type { StepSeries } from "./scope.ts";

export interface Accumulator {
  /** The number of numbers per step. All start at 0, and the first counts the samples. */
  readonly width: number;
  add(state: Float64Array, series: StepSeries, steps: { from: number; to: number }): void;
  /** `at` is the index of the step's first number. The step has at least one sample. */
  result(state: Float64Array, at: number): number;
}

/** Adds to one number of the state, and returns its new value. */
function increase(state: Float64Array, at: number, amount: number): number {
  return (state[at] = (state[at] as number) + amount);
}

const count: Accumulator = {
  width: 1,
  add(state, { present }, { from, to }) {
    for (let step = from; step < to; step++) increase(state, step, present[step] as number);
  },
  result: (state, at) => state[at] as number,
};

/** The state is the count, the sum, its rounding error and, for a mean, the scaled sum. */
function summation(output: "sum" | "mean"): Accumulator {
  const isMean = output === "mean";
  const width = isMean ? 4 : 3;
  return {
    width,
    add(state, { values, present }, { from, to }) {
      for (let step = from, at = from * width; step < to; step++, at += width) {
        if (present[step] === 0) continue;
        const value = values[step] as number;
        increase(state, at, 1);
        increase(state, at + 2, roundingError(state[at + 1] as number, value));
        increase(state, at + 1, value);
        if (isMean) increase(state, at + 3, value * OVERFLOW_SCALE);
      }
    },
    result(state, at) {
      const sum = correctedSum(state[at + 1] as number, state[at + 2] as number);
      return isMean ? meanOf(sum, state[at + 3] as number, state[at] as number) : sum;
    },
  };
}

/** The state is the count and the maximum, or the minimum if the sign is -1. */
function extreme(sign: 1 | -1): Accumulator {
  return {
    width: 2,
    add(state, { values, present }, { from, to }) {
      for (let step = from, at = from * 2; step < to; step++, at += 2) {
        if (present[step] === 0) continue;
        const value = values[step] as number;
        const best = state[at + 1] as number;
        const isFirst = increase(state, at, 1) === 1;
        if (isFirst || sign * value > sign * best || Number.isNaN(best)) state[at + 1] = value;
      }
    },
    result: (state, at) => state[at + 1] as number,
  };
}

/** Welford's algorithm. The state is the count, the mean and the sum of squared distances. */
const variance: Accumulator = {
  width: 3,
  add(state, { values, present }, { from, to }) {
    for (let step = from, at = from * 3; step < to; step++, at += 3) {
      if (present[step] === 0) continue;
      const value = values[step] as number;
      const distance = value - (state[at + 1] as number);
      const mean = increase(state, at + 1, distance / increase(state, at, 1));
      increase(state, at + 2, distance * (value - mean));
    }
  },
  result: (state, at) => (state[at + 2] as number) / (state[at] as number),
};

export const accumulators = {
  avg: summation("mean"),
  count,
  group: { ...count, result: () => 1 },
  max: extreme(1),
  min: extreme(-1),
  stddev: { ...variance, result: (state, at) => Math.sqrt(variance.result(state, at)) },
  stdvar: variance,
  sum: summation("sum"),
} satisfies Record<string, Accumulator>;
