/**
 * Implements the arithmetic operators for all numeric types. $add and $subtract also accept dates.
 */
import {
  absolute,
  add,
  divide,
  isInteger,
  isZero,
  modulo,
  multiply,
  round,
  narrowestInteger,
  subtract,
  toDouble,
  toExactBigInt,
} from "../../../bson/arithmetic.ts";
import type { BsonNumber } from "../../../bson/arithmetic.ts";
import { BsonDate, Decimal128, Double, isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import { defineBinaryOperator, defineUnaryOperator, defineVariadicOperator } from "../operator.ts";
import type { OperatorCompiler, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";

export const arithmeticOperators: OperatorTable = {
  $add: defineVariadicOperator(sum),
  $subtract: defineBinaryOperator(difference),
  $multiply: defineVariadicOperator(product),
  $divide: defineBinaryOperator(quotient),
  $mod: defineBinaryOperator(remainder),
  $abs: defineNumericOperator((value) => {
    const result = absolute(value);
    if (result === undefined) throw mqlError(28680, "can't take $abs of long long min");
    return result;
  }),
  $ceil: defineNumericOperator((value) => round(value, "ceil") ?? value),
  $floor: defineNumericOperator((value) => round(value, "floor") ?? value),
  $round: rounding("even"),
  $trunc: rounding("cut"),
};

/** Declares an operator on one number. It returns null for a null or missing operand. */
export function defineNumericOperator(apply: (value: BsonNumber) => BsonNumber): OperatorCompiler {
  return defineUnaryOperator((value, { name }) => {
    if (isNumeric(value)) return apply(value);
    if (isNullish(value)) return null;
    throw mqlError(28765, `${name} only supports numeric types, not ${typeNameOfValue(value)}`);
  });
}

/**
 * Creates a date, or throws on overflow. BSON dates have 64 bits, but only safe integers are
 * supported here.
 */
function dateAt(ms: number, name: string): BsonDate {
  if (Number.isSafeInteger(ms)) return new BsonDate(ms);
  throw mqlError("Overflow", `date overflow in ${name}`);
}

function sum(values: readonly ValueOrMissing[]): ValueOrMissing {
  let total: BsonNumber = 0;
  let hasDate = false;
  let isShort = true;
  for (const value of values) {
    if (isNullish(value)) return null;
    if (value instanceof BsonDate) {
      if (hasDate) throw mqlError(16612, "only one date allowed in an $add expression");
      hasDate = true;
      total = add(total, BigInt(value.ms));
    } else if (isNumeric(value)) {
      isShort &&= typeof value === "number";
      total = add(total, value);
    } else {
      const text = "$add only supports numeric or date types, not";
      throw mqlError("TypeMismatch", `${text} ${typeNameOfValue(value)}`);
    }
  }
  if (hasDate) return dateAt(roundedDouble(total), "$add");
  return isShort && typeof total === "bigint" ? narrowestInteger(total) : total;
}

/** Rounds to whole milliseconds, with ties to even as in MongoDB. */
function roundedDouble(value: BsonNumber): number {
  return toDouble(round(value, "even") ?? value);
}

function difference(a: ValueOrMissing, b: ValueOrMissing): ValueOrMissing {
  if (isNullish(a) || isNullish(b)) return null;
  if (isNumeric(a) && isNumeric(b)) return subtract(a, b);
  if (a instanceof BsonDate) {
    if (b instanceof BsonDate) return BigInt(a.ms) - BigInt(b.ms);
    if (isNumeric(b)) return dateAt(a.ms - roundedDouble(b), "$subtract");
  }
  throw mqlError(
    "TypeMismatch",
    `can't $subtract ${typeNameOfValue(b)} from ${typeNameOfValue(a)}`,
  );
}

function product(values: readonly ValueOrMissing[]): ValueOrMissing {
  let total: BsonNumber = 1;
  let isShort = true;
  for (const value of values) {
    if (isNullish(value)) return null;
    if (!isNumeric(value)) {
      const text = "$multiply only supports numeric types, not";
      throw mqlError("TypeMismatch", `${text} ${typeNameOfValue(value)}`);
    }
    isShort &&= typeof value === "number";
    total = multiply(total, value);
  }
  return isShort && typeof total === "bigint" ? narrowestInteger(total) : total;
}

function quotient(a: ValueOrMissing, b: ValueOrMissing): ValueOrMissing {
  if (isNumeric(a) && isNumeric(b)) {
    if (isZero(b)) throw mqlError("BadValue", "can't $divide by zero");
    return divide(a, b);
  }
  if (isNullish(a) || isNullish(b)) return null;
  const types = `${typeNameOfValue(a)} and ${typeNameOfValue(b)}`;
  throw mqlError("TypeMismatch", `$divide only supports numeric types, not ${types}`);
}

function remainder(a: ValueOrMissing, b: ValueOrMissing): ValueOrMissing {
  if (isNumeric(a) && isNumeric(b)) {
    // An integer dividend keeps its type if the divisor is a double with a 32-bit integer value.
    if (!isZero(b)) return modulo(a, isInteger(a) && b instanceof Double ? b.value : b);
    const isDecimal = a instanceof Decimal128 || b instanceof Decimal128;
    throw mqlError(isDecimal ? 5733415 : 16610, "can't $mod by zero");
  }
  if (isNullish(a) || isNullish(b)) return null;
  const types = `${typeNameOfValue(a)} and ${typeNameOfValue(b)}`;
  throw mqlError(16611, `$mod only supports numeric types, not ${types}`);
}

const PLACES_MIN = -20;
const PLACES_MAX = 100;

/** Declares $round or $trunc, whose operands are [value, places]. */
function rounding(mode: "even" | "cut"): OperatorCompiler {
  return defineVariadicOperator(
    (values, { name }) => {
      const [value, places] = values.length === 1 ? [values[0], 0] : values;
      if (isNullish(value) || isNullish(places)) return null;
      if (!isNumeric(value)) {
        throw mqlError(51081, `${name} only supports numeric types, not ${typeNameOfValue(value)}`);
      }
      const count = isNumeric(places) ? toExactBigInt(places) : undefined;
      if (count === undefined) {
        throw mqlError(51082, `precision argument to  ${name} must be a integral value`);
      }
      if (count < PLACES_MIN || count > PLACES_MAX) {
        const range = `value must be in [${PLACES_MIN}, ${PLACES_MAX}]`;
        const text = `cannot apply ${name} with precision value ${formatValueForError(count)}`;
        throw mqlError(51083, `${text} ${range}`);
      }
      const result = round(value, mode, Number(count));
      if (result !== undefined) return result;
      const text = `invalid conversion from Decimal128 result in ${name}`;
      throw mqlError(
        51080,
        `${text} resulting from arguments: [${formatValueForError(value)}, ${count}]`,
      );
    },
    { min: 1, max: 2 },
  );
}
