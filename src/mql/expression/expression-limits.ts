/**
 * Limits the time and memory that an expression may use. A short expression can run for a long time
 * through nested loops. It can also nest a value in itself repeatedly, which takes little memory
 * until the huge result is encoded.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import { isDocumentOrArray } from "../../bson/compare.ts";
import {
  INTERMEDIATE_VALUE_BYTES_MAX,
  estimateBsonSize,
  BsonSizeCache,
} from "../../bson/value-size.ts";
import { isArray } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import {
  interruptIfOverBudget,
  isCurrentCallInterruptible,
  trackRetainedBytes,
} from "../pauses.ts";

/**
 * The maximum number of loop iterations per document when evaluation cannot yield to the event
 * loop. They take about a second.
 */
const ITERATIONS_MAX = 10_000_000;
const COPIES_PER_ROUND = 64;
/**
 * The maximum length of an array. A longer array would not fit in a document even if it held only
 * nulls.
 */
const ELEMENTS_MAX = 5_000_000;
/**
 * The size limit for an array of scalars. It exceeds INTERMEDIATE_VALUE_BYTES_MAX, because such
 * elements are cheap to iterate over.
 */
const FLAT_BYTES_MAX = 4 * INTERMEDIATE_VALUE_BYTES_MAX;
/**
 * The estimated memory use of an array element. For a nested value, the estimate is NESTED_BYTES
 * plus NESTED_FACTOR times its BSON size.
 */
const SLOT_BYTES = 16;
const NESTED_BYTES = 100;
const NESTED_FACTOR = 3;

/**
 * Counts the loop iterations of one expression, to enforce its limit and to decide when to yield to
 * the event loop.
 */
export class ExpressionIterationBudget {
  /**
   * The number of operators, references and constants compiled so far. Slow operators count as
   * several.
   */
  nodes = 0;
  #left = ITERATIONS_MAX;
  #isCounted = false;

  /** Enables the iteration limit. It is called when a loop is compiled. */
  expectLoop(): void {
    this.#isCounted = true;
  }

  /**
   * Counts the copying of `length` elements or characters, each of which costs a fraction of an
   * iteration.
   */
  countCopies(length: number): void {
    countCpuWork(length >> 4);
    this.count(1 + Math.trunc(length / COPIES_PER_ROUND));
  }

  /** Resets the limit for a new document. */
  begin(): void {
    this.#left = ITERATIONS_MAX;
  }

  /**
   * Counts iterations. The limit applies only if the expression has loops and cannot yield to the
   * event loop.
   */
  count(rounds = 1): void {
    countCpuWork(rounds);
    interruptIfOverBudget();
    if (!this.#isCounted) return;
    this.#left -= rounds;
    if (this.#left < 0 && !isCurrentCallInterruptible()) {
      throw mqlError("ExceededMemoryLimit", `Expression needs more than ${ITERATIONS_MAX} steps`);
    }
  }
}

/** Throws for a number of elements that no document could hold. */
export function checkElementCount(count: number, name: string): void {
  if (count <= ELEMENTS_MAX) return;
  const text = `${name} would use too much memory: ${count} elements, at most ${ELEMENTS_MAX}`;
  throw mqlError("ExceededMemoryLimit", text);
}

/** Throws if a string of this length would not fit in a document. */
export function checkStringLength(length: number, name: string): void {
  if (length > INTERMEDIATE_VALUE_BYTES_MAX) throw tooLarge(name);
}

/**
 * Returns the value, or throws if it is too large. Operators that let a value be embedded more than
 * once must call this.
 */
export function checkValueSize<T extends BsonValue | undefined>(value: T, name: string): T {
  if (
    value !== undefined &&
    !isFlat(value) &&
    estimateBsonSize(value) > INTERMEDIATE_VALUE_BYTES_MAX
  )
    throw tooLarge(name);
  return value;
}

/**
 * Checks sizes like checkValueSize(), for a sequence of values that are each built from the
 * previous value, as in $reduce.
 */
export class IncrementalValueSizeChecker {
  readonly #name: string;
  readonly #meter = new BsonSizeCache();

  constructor(name: string) {
    this.#name = name;
  }

  check(value: BsonValue | undefined): void {
    if (value === undefined || isFlat(value)) return;
    if (this.#meter.sizeOf(value) > INTERMEDIATE_VALUE_BYTES_MAX) throw tooLarge(this.#name);
  }
}

/** Collects the results of a loop, and throws as soon as they become too large. */
export class SizeLimitedArray {
  readonly values: BsonValue[] = [];
  readonly #name: string;
  #bytes = 0;
  #bytesMax = FLAT_BYTES_MAX;

  constructor(name: string) {
    this.#name = name;
  }

  push(value: BsonValue): void {
    this.values.push(value);
    if (typeof value === "number") return trackRetainedBytes(SLOT_BYTES);
    const hasParts = isDocumentOrArray(value);
    const bytes = estimateBsonSize(value);
    trackRetainedBytes(hasParts ? NESTED_BYTES + NESTED_FACTOR * bytes : SLOT_BYTES + bytes);
    if (hasParts) this.#bytesMax = INTERMEDIATE_VALUE_BYTES_MAX;
    this.#bytes += bytes;
    if (this.#bytes > this.#bytesMax) throw tooLarge(this.#name);
  }
}

function isFlat(value: BsonValue): boolean {
  if (!isDocumentOrArray(value)) return true;
  countCpuWork((isArray(value) ? value.length : value.size) >> 1);
  const parts = isArray(value) ? value : [...value.values()];
  for (let at = 0; at < parts.length; at++) {
    if (typeof parts[at] === "object" && isDocumentOrArray(parts[at])) return false;
  }
  return true;
}

function tooLarge(name: string): Error {
  const text = `Result of ${name} is larger than ${INTERMEDIATE_VALUE_BYTES_MAX} bytes, or nested too deep`;
  return mqlError("BSONObjectTooLarge", text);
}
