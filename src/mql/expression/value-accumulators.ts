/**
 * Accumulators that reduce many values to one. Groups, windows and expression operators all use
 * them.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import { divide, toDouble } from "../../bson/arithmetic.ts";
import { compareValues } from "../../bson/compare.ts";
import { toBsonDouble, isDocument, isNumeric } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import type { Collation } from "../collation.ts";
import { compareInSteps } from "../compare-large.ts";
import { LargeMap } from "../../base/large-map.ts";
import type { MqlDocument } from "../mql-document.ts";
import { encodeGroupKey, encodeGroupKeyInSteps, isSlowToCompare } from "../pipeline/group-key.ts";
import type { Pausable } from "../steps.ts";
import { measureValueMemory } from "../value-memory.ts";
import { TopNByKey, LastNValuesBuffer } from "./bounded-values.ts";
import { mergeDocumentFieldsInto } from "./merge-into.ts";
import { NumberSumAccumulator } from "./number-sum.ts";
import { isNullish } from "./scope.ts";
import type { ValueOrMissing } from "./scope.ts";

export interface ValueAccumulator {
  add(value: ValueOrMissing): void;
  /**
   * Works like add(), but yields to the event loop while it processes a large value. Accumulators
   * that do not compare values omit it.
   */
  addInSteps?(value: BsonValue): Pausable<void>;
  /**
   * Returns the current result, or undefined if it is missing. It may be called repeatedly, also
   * between calls of add().
   */
  result(): ValueOrMissing;
  /** Whether the result is final, so that further values would not change it. */
  readonly isFull?: boolean;
  /**
   * Returns false if this document cannot affect the result. Its input is then not evaluated, and
   * add() receives undefined.
   */
  needs?(document: MqlDocument): boolean;
  /** The estimated memory use of the accumulator. */
  readonly heldBytes: number;
}

/**
 * Adds a small value immediately. For a large value, returns a generator that adds it while
 * yielding to the event loop.
 */
export function accumulatePausablyIfLarge(
  accumulator: ValueAccumulator,
  value: ValueOrMissing,
): Pausable<void> | undefined {
  if (accumulator.addInSteps !== undefined && value !== undefined && isSlowToCompare(value)) {
    return accumulator.addInSteps(value);
  }
  accumulator.add(value);
  return undefined;
}

type CreateAccumulator = (collation: Collation | undefined) => ValueAccumulator;

/** The estimated memory use of an accumulator that holds a few numbers. */
const NUMBERS_BYTES = 100;
/** The estimated memory use of a set entry, including the header of its key string. */
const MEMBER_BYTES = 56;

export const accumulatorFactories: ReadonlyMap<string, CreateAccumulator> = new Map<
  string,
  CreateAccumulator
>([
  ["$sum", () => new Sum()],
  ["$avg", () => new Average()],
  ["$min", (collation) => new MinMaxAccumulator(-1, collation)],
  ["$max", (collation) => new MinMaxAccumulator(1, collation)],
  ["$first", () => new First()],
  ["$last", () => new Last()],
  ["$push", () => new PushAccumulator()],
  ["$addToSet", (collation) => new ValueSet(collation)],
  ["$stdDevPop", () => new StdDevAccumulator(0)],
  ["$stdDevSamp", () => new StdDevAccumulator(1)],
  ["$mergeObjects", () => new MergeObjectsAccumulator()],
]);

type CreateNumbered = (count: number, collation: Collation | undefined) => ValueAccumulator;

/** The accumulators that take a parameter `n` and keep up to n values. */
export const accumulatorFactoriesWithN: ReadonlyMap<string, CreateNumbered> = new Map<
  string,
  CreateNumbered
>([
  ["$firstN", (count) => new FirstN(count)],
  ["$lastN", (count) => new LastN(count)],
  ["$minN", (count, collation) => new MinMaxNAccumulator(count, 1, collation)],
  ["$maxN", (count, collation) => new MinMaxNAccumulator(count, -1, collation)],
]);

class Sum implements ValueAccumulator {
  readonly heldBytes = NUMBERS_BYTES;
  readonly #sum = new NumberSumAccumulator();

  add(value: ValueOrMissing): void {
    if (isNumeric(value)) this.#sum.add(value);
  }

  result(): ValueOrMissing {
    return this.#sum.total;
  }
}

class Average implements ValueAccumulator {
  readonly heldBytes = NUMBERS_BYTES;
  readonly #sum = new NumberSumAccumulator();

  add(value: ValueOrMissing): void {
    if (isNumeric(value)) this.#sum.add(value);
  }

  result(): ValueOrMissing {
    const { count, total } = this.#sum;
    return count === 0 ? null : divide(total, count);
  }
}

/** Implements $min and $max. Null and missing values are ignored. */
class MinMaxAccumulator implements ValueAccumulator {
  readonly #sign: -1 | 1;
  readonly #collation: Collation | undefined;
  #value: BsonValue | undefined;
  #bytes: number | undefined;

  constructor(sign: -1 | 1, collation: Collation | undefined) {
    this.#sign = sign;
    this.#collation = collation;
  }

  get heldBytes(): number {
    return (this.#bytes ??= measureValueMemory(this.#value));
  }

  add(value: ValueOrMissing): void {
    if (isNullish(value)) return;
    const current = this.#value;
    const isBetter =
      current === undefined ||
      compareValues(value, current, this.#collation?.compareText) * this.#sign > 0;
    if (isBetter) this.#keep(value);
  }

  *addInSteps(value: BsonValue): Pausable<void> {
    const current = this.#value;
    const isBetter =
      current === undefined ||
      (yield* compareInSteps(value, current, this.#collation?.compareText)) * this.#sign > 0;
    if (isBetter) this.#keep(value);
  }

  #keep(value: BsonValue): void {
    this.#value = value;
    this.#bytes = undefined;
  }

  result(): ValueOrMissing {
    return this.#value ?? null;
  }
}

class First implements ValueAccumulator {
  isFull = false;
  #value: ValueOrMissing;
  #bytes: number | undefined;

  get heldBytes(): number {
    return (this.#bytes ??= measureValueMemory(this.#value));
  }

  add(value: ValueOrMissing): void {
    if (this.isFull) return;
    this.#value = value;
    this.#bytes = undefined;
    this.isFull = true;
  }

  result(): ValueOrMissing {
    return this.#value;
  }
}

class Last implements ValueAccumulator {
  #value: ValueOrMissing;
  #bytes: number | undefined;

  get heldBytes(): number {
    return (this.#bytes ??= measureValueMemory(this.#value));
  }

  add(value: ValueOrMissing): void {
    this.#value = value;
    this.#bytes = undefined;
  }

  result(): ValueOrMissing {
    return this.#value;
  }
}

class PushAccumulator implements ValueAccumulator {
  readonly #values: BsonValue[] = [];
  #bytes = 0;

  get heldBytes(): number {
    return this.#bytes;
  }

  add(value: ValueOrMissing): void {
    if (value === undefined) return;
    this.#values.push(value);
    this.#bytes += measureValueMemory(value);
  }

  result(): ValueOrMissing {
    countCpuWork(this.#values.length >> 3);
    return this.#values.slice();
  }
}

class ValueSet implements ValueAccumulator {
  readonly #values = new LargeMap<BsonValue>();
  readonly #collation: Collation | undefined;
  #bytes = 0;

  constructor(collation: Collation | undefined) {
    this.#collation = collation;
  }

  get heldBytes(): number {
    return this.#bytes;
  }

  add(value: ValueOrMissing): void {
    if (value !== undefined) this.#keep(encodeGroupKey(value, this.#collation), value);
  }

  *addInSteps(value: BsonValue): Pausable<void> {
    this.#keep(yield* encodeGroupKeyInSteps(value, this.#collation), value);
  }

  #keep(key: string, value: BsonValue): void {
    if (this.#values.get(key) !== undefined) return;
    this.#values.add(key, value);
    this.#bytes += MEMBER_BYTES + measureValueMemory(value) + key.length;
  }

  result(): ValueOrMissing {
    countCpuWork(this.#values.size);
    return this.#values.values();
  }
}

/** Computes the standard deviation in constant memory with Welford's algorithm. */
class StdDevAccumulator implements ValueAccumulator {
  readonly heldBytes = NUMBERS_BYTES;
  /** Bessel's correction: 1 for a sample, and 0 for a population. */
  readonly #correction: 0 | 1;
  #count = 0;
  #mean = 0;
  #squares = 0;

  constructor(missing: 0 | 1) {
    this.#correction = missing;
  }

  add(value: ValueOrMissing): void {
    if (!isNumeric(value)) return;
    const number = toDouble(value);
    const delta = number - this.#mean;
    this.#count++;
    this.#mean += delta / this.#count;
    this.#squares += delta * (number - this.#mean);
  }

  result(): ValueOrMissing {
    const count = this.#count - this.#correction;
    return count <= 0 ? null : toBsonDouble(Math.sqrt(this.#squares / count));
  }
}

class MergeObjectsAccumulator implements ValueAccumulator {
  readonly #fields = new Map<string, BsonValue>();
  #bytes = 0;

  get heldBytes(): number {
    return this.#bytes;
  }

  add(value: ValueOrMissing): void {
    // Overwritten fields stay in the estimate, because measuring the merged result would be slower.
    if (isDocument(value)) this.#bytes += measureValueMemory(value);
    mergeDocumentFieldsInto(this.#fields, value);
  }

  result(): ValueOrMissing {
    return new Map(this.#fields);
  }
}

class FirstN implements ValueAccumulator {
  readonly #count: number;
  readonly #values: BsonValue[] = [];
  #bytes = 0;

  constructor(count: number) {
    this.#count = count;
  }

  get heldBytes(): number {
    return this.#bytes;
  }

  get isFull(): boolean {
    return this.#values.length === this.#count;
  }

  add(value: ValueOrMissing): void {
    if (this.isFull) return;
    this.#values.push(value ?? null);
    this.#bytes += measureValueMemory(value);
  }

  result(): ValueOrMissing {
    countCpuWork(this.#values.length >> 3);
    return this.#values.slice();
  }
}

class LastN implements ValueAccumulator {
  readonly #values: LastNValuesBuffer;

  constructor(count: number) {
    this.#values = new LastNValuesBuffer(count);
  }

  get heldBytes(): number {
    return this.#values.heldBytes;
  }

  add(value: ValueOrMissing): void {
    this.#values.add(value ?? null);
  }

  result(): ValueOrMissing {
    return this.#values.values;
  }
}

/** Implements $minN and $maxN. Null and missing values are ignored. */
class MinMaxNAccumulator implements ValueAccumulator {
  readonly #values: TopNByKey<BsonValue>;
  readonly #sign: 1 | -1;
  readonly #collation: Collation | undefined;

  constructor(count: number, sign: 1 | -1, collation: Collation | undefined) {
    this.#sign = sign;
    this.#collation = collation;
    const compareText = collation?.compareText;
    this.#values = new TopNByKey(count, (a, b) => sign * compareValues(a, b, compareText));
  }

  get heldBytes(): number {
    return this.#values.heldBytes;
  }

  add(value: ValueOrMissing): void {
    if (!isNullish(value)) this.#values.add(value, () => value);
  }

  addInSteps(value: BsonValue): Pausable<void> {
    return this.#values.addInSteps(value, value, (other) => {
      const [a, b] = this.#sign > 0 ? [value, other] : [other, value];
      return compareInSteps(a, b, this.#collation?.compareText);
    });
  }

  result(): ValueOrMissing {
    return this.#values.values.slice();
  }
}
