/**
 * Technical analysis indicators: single, double and triple exponential moving averages, the triple
 * exponential derivative (TRIX), the relative strength index, Kaufman's efficiency ratio and
 * adaptive average, and the Chande momentum oscillator.
 *
 * Every indicator computes a value for each sample, and the first `hold` values are dropped. A
 * `hold` of -1 drops as many as the indicator needs to warm up. During its warm-up, an exponential
 * average uses either a growing period ("exponential") or the plain mean ("simple").
 */
import type { PointStreamTransform } from "./point-stream-transform.ts";
import { fieldValueToFloat } from "./point-stream-transform.ts";

export type IndicatorWarmUpMode = "exponential" | "simple" | "none";

export interface IndicatorOptions {
  readonly period: number;
  /** The number of initial values to drop, or -1 for the indicator's warm-up length. */
  readonly hold: number;
  readonly warmUp: IndicatorWarmUpMode;
}

interface Indicator {
  readonly warmCount: number;
  add(value: number): number;
}

/** An exponential moving average over about `period` samples. */
class ExponentialMovingAverage {
  readonly period: number;
  readonly isExponential: boolean;
  readonly #alpha: number;
  #count = 0;
  last = 0;

  constructor(period: number, isExponential: boolean, alpha = 2 / (period + 1)) {
    this.period = period;
    this.isExponential = isExponential;
    this.#alpha = alpha;
  }

  get isWarm(): boolean {
    return this.#count === this.period;
  }

  /** Whether this average is ready to be used as the input of the next stage. */
  get feeds(): boolean {
    return this.isWarm || this.isExponential;
  }

  add(value: number): number {
    const count = this.#count;
    if (count === 0) this.last = value;
    else if (this.isWarm) this.last = (value - this.last) * this.#alpha + this.last;
    else if (this.isExponential) this.last = (value - this.last) * (2 / (count + 2)) + this.last;
    else this.last = (this.last * count + value) / (count + 1);
    if (count < this.period) this.#count = count + 1;
    return this.last;
  }
}

function makeAverages(options: IndicatorOptions, count: number): ExponentialMovingAverage[] {
  const isExponential = options.warmUp === "exponential";
  return Array.from(
    { length: count },
    () => new ExponentialMovingAverage(options.period, isExponential),
  );
}

function exponentialAverage(options: IndicatorOptions): Indicator {
  const average = new ExponentialMovingAverage(options.period, options.warmUp === "exponential");
  return { warmCount: options.period - 1, add: (value) => average.add(value) };
}

function doubleAverage(options: IndicatorOptions): Indicator {
  const [first, second] = makeAverages(options, 2);
  const stages = first?.isExponential === true ? 1 : 2;
  return {
    warmCount: (options.period - 1) * stages,
    add(value) {
      const one = first?.add(value) ?? value;
      const two = first?.feeds === true ? (second?.add(one) ?? one) : one;
      return 2 * one - two;
    },
  };
}

function tripleAverage(options: IndicatorOptions): Indicator {
  const [first, second, third] = makeAverages(options, 3);
  const stages = first?.isExponential === true ? 1 : 3;
  return {
    warmCount: (options.period - 1) * stages,
    add(value) {
      const one = first?.add(value) ?? value;
      const two = first?.feeds === true ? (second?.add(one) ?? one) : one;
      const three = second?.feeds === true ? (third?.add(two) ?? two) : two;
      return 3 * one - 3 * two + three;
    },
  };
}

/** Computes the percentage change of a triple-smoothed exponential average. */
function tripleDerivative(options: IndicatorOptions): Indicator {
  const averages = makeAverages(options, 3);
  const isExponential = options.warmUp === "exponential";
  let last = 0;
  return {
    warmCount: (options.period - 1) * (isExponential ? 1 : 3) + 1,
    add(value) {
      let current = value;
      for (const average of averages) {
        current = average.add(current);
        if (!average.feeds) break;
      }
      const rate = (current / last - 1) * 100;
      last = current;
      return rate;
    },
  };
}

/** Tracks the average gains and losses, which the strength and momentum indicators compare. */
function risesAndFalls(options: IndicatorOptions, rate: (up: number, down: number) => number) {
  const { period } = options;
  const isExponential = options.warmUp === "exponential";
  const ups = new ExponentialMovingAverage(period + 1, isExponential, 1 / period);
  const downs = new ExponentialMovingAverage(period + 1, isExponential, 1 / period);
  let last = 0;
  return {
    warmCount: period,
    add(value: number): number {
      const up = ups.add(value > last ? value - last : 0);
      const down = downs.add(value < last ? last - value : 0);
      last = value;
      return rate(up, down);
    },
  };
}

function relativeStrength(options: IndicatorOptions): Indicator {
  return risesAndFalls(options, (up, down) => 100 - 100 / (1 + up / down));
}

function smoothMomentum(options: IndicatorOptions): Indicator {
  return risesAndFalls(options, (up, down) => 100 * ((up - down) / (up + down)));
}

/** Computes the momentum over a fixed window of recent samples, without smoothing. */
function plainMomentum(options: IndicatorOptions): Indicator {
  const size = options.period - 1;
  const prices = new Float64Array(size);
  const changes = new Float64Array(size);
  let newest = 0;
  let isFirst = true;
  let up = 0;
  let down = 0;
  return {
    warmCount: size,
    add(value) {
      const oldest = newest + 1 === size ? 0 : newest + 1;
      const change = isFirst ? 0 : value - (prices[newest] ?? 0);
      isFirst = false;
      if (change > 0) up += change;
      else down -= change;
      const result = up !== 0 || down !== 0 ? 100 * ((up - down) / (up + down)) : 0;
      const evicted = changes[oldest] ?? 0;
      if (evicted > 0) up -= evicted;
      else down += evicted;
      prices[oldest] = value;
      changes[oldest] = change;
      newest = oldest;
      return result;
    },
  };
}

function efficiencyRatio(period: number): Indicator & { readonly price: () => number } {
  const prices = new Float64Array(period);
  const changes = new Float64Array(period);
  let newest = 0;
  let noise = 0;
  return {
    warmCount: period,
    price: () => prices[newest] ?? 0,
    add(value) {
      const oldest = newest + 1 >= period ? 0 : newest + 1;
      const signal = Math.abs(value - (prices[oldest] ?? 0));
      const change = Math.abs(value - (prices[newest] ?? 0));
      noise += change - (changes[oldest] ?? 0);
      newest = oldest;
      prices[newest] = value;
      changes[newest] = change;
      return signal === 0 || noise === 0 ? 0 : signal / noise;
    },
  };
}

/** The smoothing constants for 2 and 30 samples. The efficiency ratio interpolates between them. */
const FAST = 2 / (2 + 1);
const SLOW = 2 / (30 + 1);

function adaptiveAverage(period: number): Indicator {
  const ratio = efficiencyRatio(period);
  let count = 0;
  let last = 0;
  return {
    warmCount: period,
    add(value) {
      if (count <= period) last = ratio.price();
      count += 1;
      const smoothing = (ratio.add(value) * (FAST - SLOW) + SLOW) ** 2;
      last += smoothing * (value - last);
      return last;
    },
  };
}

const indicators: Readonly<Record<string, (options: IndicatorOptions) => Indicator>> = {
  exponential_moving_average: exponentialAverage,
  double_exponential_moving_average: doubleAverage,
  triple_exponential_moving_average: tripleAverage,
  triple_exponential_derivative: tripleDerivative,
  relative_strength_index: relativeStrength,
  kaufmans_efficiency_ratio: (options) => efficiencyRatio(options.period),
  kaufmans_adaptive_moving_average: (options) => adaptiveAverage(options.period),
  chande_momentum_oscillator: (options) =>
    options.warmUp === "none" ? plainMomentum(options) : smoothMomentum(options),
};

export const technicalIndicatorNames: readonly string[] = Object.keys(indicators);

export function isTechnicalIndicator(name: string): boolean {
  return Object.hasOwn(indicators, name);
}

/** The indicators that omit infinite results. All others return them as null. */
const skipsInfinite: ReadonlySet<string> = new Set([
  "triple_exponential_derivative",
  "kaufmans_efficiency_ratio",
  "kaufmans_adaptive_moving_average",
]);

/** Creates the point function for an indicator. `name` must satisfy isTechnicalIndicator(). */
export function makeTechnicalIndicator(
  name: string,
  options: IndicatorOptions,
): PointStreamTransform {
  const indicator = indicators[name]?.(options);
  if (indicator === undefined) throw new RangeError(`No indicator is called ${name}`);
  const hold = options.hold === -1 ? indicator.warmCount : options.hold;
  let count = 0;
  return {
    push(time, value, emit) {
      const result = indicator.add(fieldValueToFloat(value));
      count += 1;
      if (count <= hold) return;
      if (skipsInfinite.has(name) && Math.abs(result) === Infinity) return;
      emit(time, result);
    },
  };
}
