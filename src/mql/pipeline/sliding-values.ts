/**
 * Incremental accumulators for long sliding windows. They remove the values that leave the window
 * instead of recomputing it for each document.
 */
import { isInt64 } from "../../base/bigints.ts";
import { divide, isInteger, narrowestInteger, toDouble } from "../../bson/arithmetic.ts";
import type { BsonNumber } from "../../bson/arithmetic.ts";
import { compareValues, isDocumentOrArray } from "../../bson/compare.ts";
import type { StringComparator } from "../../bson/compare.ts";
import { Decimal128, toBsonDouble, isNumeric, undefinedValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { compareInSteps } from "../compare-large.ts";
import { NumberSumAccumulator } from "../expression/number-sum.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import type { Pausable } from "../steps.ts";

type Value = BsonValue | undefined;

/** An accumulator whose values enter at the end of the window and leave at its start. */
export interface SlidingAccumulator {
  /** Adds a value. If a generator is returned, the caller must run it to complete the addition. */
  add(value: Value, index: number): Pausable<void> | void;
  remove(value: Value, index: number): void;
  /**
   * Returns undefined if the window has values that cannot be handled incrementally. The caller
   * must then recompute the window.
   */
  result(): BsonValue | undefined;
}

/** Returns the incremental version of an accumulator, or undefined if there is none. */
export function createSlidingAccumulator(
  operator: string,
  compareText?: StringComparator,
): SlidingAccumulator | undefined {
  switch (operator) {
    case "$sum":
      return new SlidingSum();
    case "$avg":
      return new SlidingAverage();
    case "$min":
      return new SlidingExtreme(-1, compareText);
    case "$max":
      return new SlidingExtreme(1, compareText);
    case "$stdDevPop":
      return new SlidingDeviation(0);
    case "$stdDevSamp":
      return new SlidingDeviation(1);
    default:
      return undefined;
  }
}

class SlidingSum implements SlidingAccumulator {
  protected count = 0;
  #whole = 0n;
  #longs = 0;
  #doubles = 0;
  #sum = new NumberSumAccumulator();
  /**
   * The number of infinities, NaNs and decimals in the window. Subtraction cannot undo adding them.
   */
  #fixed = 0;

  add(value: Value): void {
    if (isNumeric(value)) this.#change(value, 1);
  }

  remove(value: Value): void {
    if (isNumeric(value)) this.#change(value, -1);
  }

  #change(value: BsonNumber, sign: 1 | -1): void {
    this.count += sign;
    if (isInteger(value)) {
      this.#whole += BigInt(sign) * BigInt(value);
      if (typeof value === "bigint") this.#longs += sign;
      return;
    }
    const double = toDouble(value);
    if (value instanceof Decimal128 || !Number.isFinite(double)) {
      this.#fixed += sign;
      return;
    }
    this.#doubles += sign;
    if (this.#doubles === 0) this.#sum = new NumberSumAccumulator();
    else this.#sum.add(toBsonDouble(sign * double));
  }

  protected total(): BsonNumber | undefined {
    if (this.#fixed > 0) return undefined;
    const whole = this.#whole;
    if (this.#doubles === 0 && isInt64(whole))
      return this.#longs > 0 ? whole : narrowestInteger(whole);
    return toBsonDouble(toDouble(this.#sum.total) + Number(whole));
  }

  result(): BsonValue | undefined {
    return this.total();
  }
}

class SlidingAverage extends SlidingSum {
  override result(): BsonValue | undefined {
    const total = this.total();
    return total === undefined ? undefined : this.count === 0 ? null : divide(total, this.count);
  }
}

const SHORT_TEXT = 64;

function isLongText(value: BsonValue): boolean {
  return typeof value === "string" && value.length > SHORT_TEXT;
}

/**
 * Implements a sliding $min or $max with a monotonic queue, which keeps only the values that can
 * still become the result.
 */
class SlidingExtreme implements SlidingAccumulator {
  readonly #sign: number;
  readonly #compareText: StringComparator | undefined;
  readonly #best: { readonly value: BsonValue; readonly index: number }[] = [];
  #first = 0;

  constructor(sign: 1 | -1, compareText: StringComparator | undefined) {
    this.#sign = sign;
    this.#compareText = compareText;
  }

  add(value: Value, index: number): Pausable<void> | void {
    if (value === undefined || value === null || value === undefinedValue) return;
    if (isDocumentOrArray(value) || isLongText(value)) return this.#addInSteps(value, index);
    const best = this.#best;
    while (best.length > this.#first) {
      const last = best.at(-1)?.value;
      // Among equal values, the earliest is the result.
      if (this.#sign * compareValues(value, last, this.#compareText) <= 0) break;
      best.pop();
    }
    best.push({ value, index });
  }

  *#addInSteps(value: BsonValue, index: number): Pausable<void> {
    const best = this.#best;
    while (best.length > this.#first) {
      const last = best.at(-1)?.value ?? null;
      if (this.#sign * (yield* compareInSteps(value, last, this.#compareText)) <= 0) break;
      best.pop();
      if (shouldYieldToEventLoop()) yield undefined;
    }
    best.push({ value, index });
  }

  remove(_: Value, index: number): void {
    if (this.#best[this.#first]?.index === index) this.#first++;
  }

  result(): BsonValue {
    return this.#best[this.#first]?.value ?? null;
  }
}

/** Computes a sliding standard deviation from the mean and the sum of squared deviations. */
class SlidingDeviation implements SlidingAccumulator {
  readonly #correction: 0 | 1;
  #count = 0;
  #mean = 0;
  #squares = 0;
  #fixed = 0;

  /** `missing` is Bessel's correction: 1 for a sample, and 0 for a population. */
  constructor(missing: 0 | 1) {
    this.#correction = missing;
  }

  add(value: Value): void {
    if (!isNumeric(value)) return;
    const double = toDouble(value);
    if (!Number.isFinite(double)) {
      this.#fixed++;
      return;
    }
    const delta = double - this.#mean;
    this.#mean += delta / ++this.#count;
    this.#squares += delta * (double - this.#mean);
  }

  remove(value: Value): void {
    if (!isNumeric(value)) return;
    const double = toDouble(value);
    if (!Number.isFinite(double)) {
      this.#fixed--;
      return;
    }
    if (--this.#count === 0) {
      this.#mean = this.#squares = 0;
      return;
    }
    const delta = double - this.#mean;
    this.#mean -= delta / this.#count;
    this.#squares -= delta * (double - this.#mean);
  }

  result(): BsonValue | undefined {
    if (this.#fixed > 0) return undefined;
    const count = this.#count - this.#correction;
    return count <= 0 ? null : toBsonDouble(Math.sqrt(Math.max(0, this.#squares) / count));
  }
}
