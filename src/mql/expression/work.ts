/**
 * Limits for what an expression may cost: its text is short, but loops in loops are long, and a
 * value that is put into itself again and again is large, although it takes little memory until it
 * is written.
 */
import { countWork } from "../../base/work-meter.ts";
import { isNested } from "../../bson/compare.ts";
import { BYTES_MAX, sizeOf, ValueMeter } from "../../bson/value-size.ts";
import { isArray } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { checkpoint, isInterruptible, keepBytes } from "../pauses.ts";

/** Rounds of all loops for one document, where it cannot pause: about a second. */
const ROUNDS_MAX = 10_000_000;
const COPIES_PER_ROUND = 64;
/** More null values do not fit into a document. */
const ELEMENTS_MAX = 5_000_000;
/** An array of scalars may be larger than BYTES_MAX: its elements are cheap to walk through. */
const FLAT_BYTES_MAX = 4 * BYTES_MAX;
/** Memory of a value in an array, and of a nested one by its size in BSON. */
const SLOT_BYTES = 16;
const NESTED_BYTES = 100;
const NESTED_FACTOR = 3;

/** Counts the rounds of one expression, for its limit and for pauses. */
export class Work {
  /** Operators, references and constants compiled so far; slow operators count as several. */
  nodes = 0;
  #left = ROUNDS_MAX;
  #isCounted = false;

  /** To be called when a loop is compiled. */
  expectLoop(): void {
    this.#isCounted = true;
  }

  /** Copying elements or characters costs less than a round. */
  countCopies(length: number): void {
    countWork(length >> 4);
    this.count(1 + Math.trunc(length / COPIES_PER_ROUND));
  }

  /** A new document. */
  begin(): void {
    this.#left = ROUNDS_MAX;
  }

  /** Without loops there is no limit. */
  count(rounds = 1): void {
    countWork(rounds);
    checkpoint();
    if (!this.#isCounted) return;
    this.#left -= rounds;
    if (this.#left < 0 && !isInterruptible()) {
      throw mqlError("ExceededMemoryLimit", `Expression needs more than ${ROUNDS_MAX} steps`);
    }
  }
}

/** Throws for a number of elements that no document could hold. */
export function checkElements(count: number, name: string): void {
  if (count <= ELEMENTS_MAX) return;
  const text = `${name} would use too much memory: ${count} elements, at most ${ELEMENTS_MAX}`;
  throw mqlError("ExceededMemoryLimit", text);
}

/** Throws for a length of text that no document could hold. */
export function checkText(length: number, name: string): void {
  if (length > BYTES_MAX) throw tooLarge(name);
}

/** The value, unless it is too large; to be used by what puts a value into others twice. */
export function limited<T extends BsonValue | undefined>(value: T, name: string): T {
  if (value !== undefined && !isFlat(value) && sizeOf(value) > BYTES_MAX) throw tooLarge(name);
  return value;
}

/** The same for values that are made of each other, step by step. */
export class LimitedSteps {
  readonly #name: string;
  readonly #meter = new ValueMeter();

  constructor(name: string) {
    this.#name = name;
  }

  check(value: BsonValue | undefined): void {
    if (value === undefined || isFlat(value)) return;
    if (this.#meter.sizeOf(value) > BYTES_MAX) throw tooLarge(this.#name);
  }
}

/** An array that a loop fills: it is refused as soon as it is too large. */
export class LimitedArray {
  readonly values: BsonValue[] = [];
  readonly #name: string;
  #bytes = 0;
  #bytesMax = FLAT_BYTES_MAX;

  constructor(name: string) {
    this.#name = name;
  }

  push(value: BsonValue): void {
    this.values.push(value);
    if (typeof value === "number") return keepBytes(SLOT_BYTES);
    const hasParts = isNested(value);
    const bytes = sizeOf(value);
    keepBytes(hasParts ? NESTED_BYTES + NESTED_FACTOR * bytes : SLOT_BYTES + bytes);
    if (hasParts) this.#bytesMax = BYTES_MAX;
    this.#bytes += bytes;
    if (this.#bytes > this.#bytesMax) throw tooLarge(this.#name);
  }
}

function isFlat(value: BsonValue): boolean {
  if (!isNested(value)) return true;
  countWork((isArray(value) ? value.length : value.size) >> 1);
  const parts = isArray(value) ? value : [...value.values()];
  for (let at = 0; at < parts.length; at++) {
    if (typeof parts[at] === "object" && isNested(parts[at])) return false;
  }
  return true;
}

function tooLarge(name: string): Error {
  const text = `Result of ${name} is larger than ${BYTES_MAX} bytes, or nested too deep`;
  return mqlError("BSONObjectTooLarge", text);
}
