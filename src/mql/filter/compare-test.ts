/**
 * Implements $eq, $gt, $gte, $lt and $lte in filters. They match only within a type class, with
 * three exceptions: null is equal to missing, everything is above MinKey, and everything is below
 * MaxKey. NaN is equal to itself, and neither above nor below another number.
 */
import { compareRawToValue } from "../../bson/compare-raw.ts";
import { compareValues } from "../../bson/compare.ts";
import type { StringComparator } from "../../bson/compare.ts";
import { decimalToDouble } from "../../bson/decimal.ts";
import { typeSortRankOf, typeSortRanks } from "../../bson/ordered-key.ts";
import { endOfValue, int32At, int64NumberAt, readValue } from "../../bson/read.ts";
import {
  BsonDate,
  BsonSymbol,
  bsonTypes,
  Decimal128,
  Double,
  isNumeric,
  ObjectId,
  bsonTypeOf,
} from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { FOLD_CHUNK_CHARACTERS } from "../collation-chunks.ts";
import { compareInSteps } from "../compare-large.ts";
import { runGeneratorInterruptibly, isLargeRawValue } from "../large-values.ts";
import type { Pausable } from "../steps.ts";
import type { CompareOperator } from "./filter-node.ts";
import {
  matchAlways,
  isStringType,
  MISSING_TYPE,
  matchNever,
  textAt,
  valueAt,
} from "./value-test.ts";
import type { ValueTest } from "./value-test.ts";

/** Returns whether a comparison result (negative, 0 or positive) satisfies an operator. */
type Accepts = (order: number) => boolean;

const accepting: Readonly<Record<CompareOperator, Accepts>> = {
  eq: (order) => order === 0,
  gt: (order) => order > 0,
  gte: (order) => order >= 0,
  lt: (order) => order < 0,
  lte: (order) => order <= 0,
};

export interface Comparison {
  readonly operator: CompareOperator;
  readonly value: BsonValue;
  /** The collation's string comparison. If omitted, strings are compared by their bytes. */
  readonly compareText?: StringComparator | undefined;
}

export function compileComparisonTest(comparison: Comparison): ValueTest {
  const { operator, value, compareText } = comparison;
  const type = bsonTypeOf(value);
  if (type === bsonTypes.null) return nullTest(operator);
  if (type === bsonTypes.minKey || type === bsonTypes.maxKey) return keyTest(operator, type);
  if (isNumeric(value)) {
    const number = toExactDouble(value);
    return number === undefined ? otherTest(comparison) : numberTest(operator, number);
  }
  if (isStringType(type)) {
    const text = value instanceof BsonSymbol ? value.text : (value as string);
    if (compareText !== undefined) return collatedTest(operator, text, compareText);
    return operator === "eq" ? sameText(text) : textTest(operator, text);
  }
  if (value instanceof BsonDate) return dateTest(operator, value);
  if (value instanceof ObjectId) return objectIdTest(operator, value);
  return otherTest(comparison);
}

function nullTest(operator: CompareOperator): ValueTest {
  if (operator === "gt" || operator === "lt") return matchNever;
  return (_bytes, type) => type === bsonTypes.null || type === MISSING_TYPE;
}

/** Builds a comparison with MinKey or MaxKey, which are comparable with all types. */
function keyTest(operator: CompareOperator, key: number): ValueTest {
  const isOutside = key === bsonTypes.maxKey ? operator.startsWith("l") : operator.startsWith("g");
  if (operator === "gte" || operator === "lte") {
    return isOutside ? matchAlways : (_bytes, type) => type === key;
  }
  if (operator === "eq") return (_bytes, type) => type === key;
  return isOutside ? (_bytes, type) => type !== key : matchNever;
}

/** Converts a number to a double. Returns undefined if no double represents it exactly. */
export function toExactDouble(value: number | bigint | Double | Decimal128): number | undefined {
  if (typeof value === "number") return value;
  if (value instanceof Double) return value.value;
  const nearest = typeof value === "bigint" ? Number(value) : decimalToDouble(value);
  return compareValues(value, nearest) === 0 ? nearest : undefined;
}

const SAFE = Number.MAX_SAFE_INTEGER;

function numberTest(operator: CompareOperator, wanted: number): ValueTest {
  const holds = numberHolds(operator, wanted);
  const accepts = accepting[operator];
  return (bytes, type, at) => {
    if (type === bsonTypes.int32) return holds(int32At(bytes, at));
    if (type === bsonTypes.double) return holds(bytes.readDoubleLE(at));
    if (type === bsonTypes.int64) {
      const number = int64NumberAt(bytes, at);
      if (number <= SAFE && number >= -SAFE) return holds(number);
    } else if (type !== bsonTypes.decimal128) {
      return false;
    }
    const value = valueAt(bytes, type, at);
    const double = value instanceof Decimal128 ? decimalToDouble(value) : 0;
    if (Number.isNaN(wanted) || Number.isNaN(double)) return holds(double);
    return accepts(compareValues(value, wanted));
  };
}

/**
 * Returns a predicate that compares a number with `wanted`. It can use JavaScript's operators,
 * which are false for NaN as in MongoDB.
 */
function numberHolds(operator: CompareOperator, wanted: number): (value: number) => boolean {
  if (Number.isNaN(wanted)) {
    return operator === "gt" || operator === "lt" ? () => false : Number.isNaN;
  }
  switch (operator) {
    case "eq":
      return (value) => value === wanted;
    case "gt":
      return (value) => value > wanted;
    case "gte":
      return (value) => value >= wanted;
    case "lt":
      return (value) => value < wanted;
    case "lte":
      return (value) => value <= wanted;
  }
}

/** Builds a test for bytewise string equality, which checks the length first. */
function sameText(text: string): ValueTest {
  const wanted = Buffer.from(text, "utf8");
  const { length } = wanted;
  return (bytes, type, at) => {
    if (type !== bsonTypes.string && type !== bsonTypes.symbol) return false;
    if (int32At(bytes, at) !== length + 1) return false;
    const start = at + 4;
    for (let each = 0; each < length; each++) {
      if (bytes[start + each] !== wanted[each]) return false;
    }
    return true;
  };
}

function textTest(operator: CompareOperator, text: string): ValueTest {
  const wanted = Buffer.from(text, "utf8");
  const accepts = accepting[operator];
  return (bytes, type, at) => {
    if (!isStringType(type)) return false;
    const length = int32At(bytes, at) - 1;
    const common = Math.min(length, wanted.length);
    for (let each = 0; each < common; each++) {
      const order = (bytes[at + 4 + each] as number) - (wanted[each] as number);
      if (order !== 0) return accepts(order);
    }
    return accepts(length - wanted.length);
  };
}

function collatedTest(
  operator: CompareOperator,
  text: string,
  compareText: StringComparator,
): ValueTest {
  const accepts = accepting[operator];
  // The string is decoded inside the generator, so that decoding is not repeated after each
  // interruption.
  function* compareLong(bytes: Buffer, at: number): Pausable<number> {
    return yield* compareInSteps(textAt(bytes, at), text, compareText);
  }
  return (bytes, type, at) => {
    if (!isStringType(type)) return false;
    if (text.length > FOLD_CHUNK_CHARACTERS && int32At(bytes, at) > FOLD_CHUNK_CHARACTERS) {
      return accepts(runGeneratorInterruptibly(compareLong(bytes, at)));
    }
    return accepts(compareText(textAt(bytes, at), text));
  };
}

function dateTest(operator: CompareOperator, { ms }: BsonDate): ValueTest {
  const holds = numberHolds(operator, ms);
  return (bytes, type, at) => type === bsonTypes.date && holds(int64NumberAt(bytes, at));
}

function objectIdTest(operator: CompareOperator, { hex }: ObjectId): ValueTest {
  const wanted = Buffer.from(hex, "hex");
  const accepts = accepting[operator];
  return (bytes, type, at) => {
    if (type !== bsonTypes.objectId) return false;
    let order = 0;
    for (let each = 0; each < 12 && order === 0; each++) {
      order = (bytes[at + each] as number) - (wanted[each] as number);
    }
    return accepts(order);
  };
}

/**
 * Builds the slow, general comparison for types that are rare in filters. It decodes the stored
 * value unless that is large.
 */
function otherTest({ operator, value, compareText }: Comparison): ValueTest {
  const accepts = accepting[operator];
  const wanted = typeSortRankOf(bsonTypeOf(value));
  return (bytes, type, at) => {
    if (type === MISSING_TYPE || typeSortRankOf(type) !== wanted) return false;
    const raw = { bytes, type, at, end: endOfValue(bytes, type, at) };
    if (isLargeRawValue(raw)) return accepts(compareRawToValue(raw, value, compareText));
    const found = readValue(raw);
    if (wanted === typeSortRanks.number && isNaNNumber(found)) return false;
    return accepts(compareValues(found, value, compareText));
  };
}

function isNaNNumber(value: BsonValue | undefined): boolean {
  return Number.isNaN(value instanceof Decimal128 ? decimalToDouble(value) : value);
}
