/**
 * The window functions that compute statistics. Each window is computed from its own samples: a
 * running sum would carry rounding errors, NaN and infinities into later windows.
 */
import { correctedSum, meanOf, OVERFLOW_SCALE, roundingError } from "./compensated-sum.ts";
import { quantileOf } from "./quantile.ts";
import type { SampleWindow, WindowReducer } from "./sample-window.ts";
import type { Scope, Work } from "./scope.ts";

export class SumReducer implements WindowReducer {
  readonly samplesMin = 1;
  readonly #output: "sum" | "mean" | "rate";
  #sum = 0;
  #error = 0;
  #scaledSum = 0;

  constructor(output: "sum" | "mean" | "rate") {
    this.#output = output;
  }

  scan({ values, first }: SampleWindow, from: number, to: number): void {
    if (from === first) this.#sum = this.#error = this.#scaledSum = 0;
    let sum = this.#sum;
    let error = this.#error;
    let scaledSum = this.#scaledSum;
    for (let at = from; at < to; at++) {
      const value = values[at] as number;
      error += roundingError(sum, value);
      sum += value;
      scaledSum += value * OVERFLOW_SCALE;
    }
    this.#sum = sum;
    this.#error = error;
    this.#scaledSum = scaledSum;
  }

  result(window: SampleWindow): number {
    const sum = correctedSum(this.#sum, this.#error);
    if (this.#output === "mean") return meanOf(sum, this.#scaledSum, window.count);
    return this.#output === "rate" ? sum / (window.lengthMs / 1000) : sum;
  }
}

/** Finds the maximum, or the minimum if the sign is -1. Any number takes precedence over NaN. */
export class ExtremeReducer implements WindowReducer {
  readonly samplesMin = 1;
  readonly #sign: number;
  #largest = NaN;

  constructor(sign: 1 | -1) {
    this.#sign = sign;
  }

  scan({ values, first }: SampleWindow, from: number, to: number): void {
    const sign = this.#sign;
    let largest = from === first ? NaN : this.#largest;
    for (let at = from; at < to; at++) {
      const value = sign * (values[at] as number);
      if (value > largest || Number.isNaN(largest)) largest = value;
    }
    this.#largest = largest;
  }

  result(): number {
    return this.#sign * this.#largest;
  }
}

/** Uses Welford's algorithm on the distances from the first value, which keeps them small. */
export class VarianceReducer implements WindowReducer {
  readonly samplesMin = 1;
  readonly #output: "variance" | "deviation";
  #mean = 0;
  #squares = 0;

  constructor(output: "variance" | "deviation") {
    this.#output = output;
  }

  scan({ values, first }: SampleWindow, from: number, to: number): void {
    if (from === first) this.#mean = this.#squares = 0;
    const origin = values[first] as number;
    for (let at = from; at < to; at++) {
      const value = (values[at] as number) - origin;
      const distance = value - this.#mean;
      this.#mean += distance / (at - first + 1);
      this.#squares += distance * (value - this.#mean);
    }
  }

  result(window: SampleWindow): number {
    const variance = this.#squares / window.count;
    return this.#output === "variance" ? variance : Math.sqrt(variance);
  }
}

/**
 * Fits a line by least squares. The origin is the first sample, so large times and values do not
 * cancel, and a constant series has a slope of exactly 0.
 */
export class RegressionReducer implements WindowReducer {
  readonly samplesMin = 2;
  readonly #output: "slope" | "prediction";
  #x = 0;
  #y = 0;
  #xx = 0;
  #xy = 0;

  constructor(output: "slope" | "prediction") {
    this.#output = output;
  }

  scan(window: SampleWindow, from: number, to: number): void {
    const { times, values, first } = window;
    if (from === first) this.#x = this.#y = this.#xx = this.#xy = 0;
    const originTime = window.time(first);
    const originValue = window.value(first);
    for (let at = from; at < to; at++) {
      const x = (times[at] as number) - originTime;
      const y = (values[at] as number) - originValue;
      this.#x += x;
      this.#y += y;
      this.#xx += x * x;
      this.#xy += x * y;
    }
  }

  result(window: SampleWindow): number {
    const { count, first } = window;
    const meanX = this.#x / count;
    const perSecond = (1000 * (this.#xy - meanX * this.#y)) / (this.#xx - meanX * this.#x);
    if (this.#output === "slope") return perSecond;
    const seconds = (window.stepTime - window.time(first) - meanX) / 1000 + window.parameter;
    return window.value(first) + this.#y / count + perSecond * seconds;
  }
}

export class QuantileReducer implements WindowReducer {
  readonly samplesMin = 1;
  readonly #scope: Scope;
  #buffer: Float64Array;

  constructor(scope: Scope) {
    this.#scope = scope;
    this.#buffer = scope.floats(0);
  }

  scan({ values, first, count }: SampleWindow, from: number, to: number): void {
    const buffer = (this.#buffer = this.#scope.atLeast(this.#buffer, count));
    for (let at = from; at < to; at++) buffer[at - first] = values[at] as number;
  }

  result(window: SampleWindow): Work<number> {
    return quantileOf(this.#buffer, window.count, window.parameter);
  }
}
