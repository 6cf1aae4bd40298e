/**
 * Implements the power, logarithm and trigonometric operators. They compute with doubles, or with
 * decimals if an operand is a decimal.
 */
import {
  isInteger,
  isZero,
  narrowestInteger,
  toDecimal,
  toDouble,
} from "../../../bson/arithmetic.ts";
import type { BsonNumber } from "../../../bson/arithmetic.ts";
import { packDecimal128 } from "../../../bson/decimal.ts";
import type { Decimal, FiniteDecimal } from "../../../bson/decimal.ts";
import { Decimal128, toBsonDouble, isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import {
  arcTangent2,
  decimalTrigFunctions,
  expOfDecimal,
  logOfDecimal,
  logToBase,
  powerOfDecimal,
  sqrtOfDecimal,
  convertAngleUnit,
} from "../decimal-functions.ts";
import { defineBinaryOperator } from "../operator.ts";
import type { OperatorCallContext, OperatorCompiler, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";
import { defineNumericOperator } from "./arithmetic-operators.ts";

export const mathOperators: OperatorTable = {
  $sqrt: unaryMathOperator(Math.sqrt, sqrtOfDecimal, (value, name) => {
    if (value >= 0 || Number.isNaN(value)) return;
    throw mqlError(28714, `${name}'s argument must be greater than or equal to 0`);
  }),
  $exp: unaryMathOperator(Math.exp, expOfDecimal),
  $ln: unaryMathOperator(Math.log, logOfDecimal, positive(28766)),
  $log10: unaryMathOperator(Math.log10, (value) => logToBase(value, ten), positive(28761)),
  $log: defineBinaryOperator(logarithm),
  $pow: defineBinaryOperator(power),
  $sin: unaryMathOperator(Math.sin, decimalTrigFunctions.sin, finite),
  $cos: unaryMathOperator(Math.cos, decimalTrigFunctions.cos, finite),
  $tan: unaryMathOperator(Math.tan, decimalTrigFunctions.tan, finite),
  $asin: unaryMathOperator(Math.asin, decimalTrigFunctions.asin, within([-1, 1])),
  $acos: unaryMathOperator(Math.acos, decimalTrigFunctions.acos, within([-1, 1])),
  $atan: unaryMathOperator(Math.atan, decimalTrigFunctions.atan),
  $sinh: unaryMathOperator(Math.sinh, decimalTrigFunctions.sinh),
  $cosh: unaryMathOperator(Math.cosh, decimalTrigFunctions.cosh),
  $tanh: unaryMathOperator(Math.tanh, decimalTrigFunctions.tanh),
  $asinh: unaryMathOperator(Math.asinh, decimalTrigFunctions.asinh),
  $acosh: unaryMathOperator(
    Math.acosh,
    decimalTrigFunctions.acosh,
    within([1, Number.POSITIVE_INFINITY]),
  ),
  $atanh: unaryMathOperator(Math.atanh, decimalTrigFunctions.atanh, within([-1, 1])),
  $atan2: defineBinaryOperator(angleOfPoint),
  $degreesToRadians: unaryMathOperator(
    (value) => value * (Math.PI / 180),
    (value) => convertAngleUnit(value, true),
  ),
  $radiansToDegrees: unaryMathOperator(
    (value) => value * (180 / Math.PI),
    (value) => convertAngleUnit(value, false),
  ),
};

const ten: FiniteDecimal = { kind: "finite", isNegative: false, coefficient: 10n, exponent: 0 };

/** The cost of one decimal function, measured in loop iterations. */
const DECIMAL_ROUNDS = 1000;
/**
 * The magnitude from which a decimal angle is expensive to compute with, because it needs many
 * digits of pi.
 */
const LARGE_ANGLE = 1e30;

type Check = (value: number, name: string) => void;

function unaryMathOperator(
  double: (value: number) => number,
  decimal: (value: FiniteDecimal) => Decimal,
  check?: Check,
): OperatorCompiler {
  return (argument, call) => {
    const operator = defineNumericOperator((value) => {
      const plain = toDouble(value);
      check?.(plain, call.name);
      if (!(value instanceof Decimal128)) return toBsonDouble(double(plain));
      countDecimals(plain, call);
      const parts = toDecimal(value);
      // For infinity and NaN, the result is computed as a double and converted.
      return packDecimal128(
        parts.kind === "finite" ? decimal(parts) : toDecimal(double(plain), 34),
      );
    });
    return operator(argument, call);
  };
}

function countDecimals(value: number, { scope }: OperatorCallContext): void {
  scope.work.count(DECIMAL_ROUNDS * (Math.abs(value) > LARGE_ANGLE ? 100 : 1));
}

function positive(code: number): Check {
  return (value, name) => {
    if (value > 0 || Number.isNaN(value)) return;
    const text = `${name}'s argument must be a positive number, but is`;
    throw mqlError(code, `${text} ${formatValueForError(value)}`);
  };
}

function finite(value: number, name: string): void {
  if (Math.abs(value) !== Number.POSITIVE_INFINITY) return;
  const text = `cannot apply ${name} to ${formatValueForError(value)}`;
  throw mqlError(50989, `${text}, value must be in (-inf,inf)`);
}

function within([min, max]: readonly [number, number]): Check {
  return (value, name) => {
    if (!(value < min || value > max)) return;
    const range = `[${min},${max === Number.POSITIVE_INFINITY ? "inf" : max}]`;
    const text = `cannot apply ${name} to ${formatValueForError(value)}, value must be in`;
    throw mqlError(50989, `${text} ${range}`);
  };
}

/** Returns both operands as decimals if at least one is a decimal and both are finite. */
function finiteDecimals(
  a: BsonNumber,
  b: BsonNumber,
  call: OperatorCallContext,
): readonly [FiniteDecimal, FiniteDecimal] | undefined {
  if (!(a instanceof Decimal128) && !(b instanceof Decimal128)) return undefined;
  countDecimals(0, call);
  const x = toDecimal(a);
  const y = toDecimal(b);
  return x.kind === "finite" && y.kind === "finite" ? [x, y] : undefined;
}

/**
 * Wraps a result that was computed as a double. It becomes a decimal if either operand is a
 * decimal.
 */
function resultOf(value: number, a: BsonNumber, b: BsonNumber): BsonNumber {
  const isDecimal = a instanceof Decimal128 || b instanceof Decimal128;
  return isDecimal ? packDecimal128(toDecimal(value, 34)) : toBsonDouble(value);
}

function logarithm(
  value: ValueOrMissing,
  base: ValueOrMissing,
  call: OperatorCallContext,
): ValueOrMissing {
  if (isNullish(value) || isNullish(base)) return null;
  if (!isNumeric(value)) {
    throw mqlError(28756, `$log's argument must be numeric, not ${typeNameOfValue(value)}`);
  }
  if (!isNumeric(base)) {
    throw mqlError(28757, `$log's base must be numeric, not ${typeNameOfValue(base)}`);
  }
  const number = toDouble(value);
  const to = toDouble(base);
  positive(28758)(number, "$log");
  if (to <= 0 || to === 1) {
    const text = "$log's base must be a positive number not equal to 1, but is";
    throw mqlError(28759, `${text} ${formatValueForError(base)}`);
  }
  const decimals = finiteDecimals(value, base, call);
  if (decimals !== undefined) return packDecimal128(logToBase(...decimals));
  return resultOf(Math.log(number) / Math.log(to), value, base);
}

function power(
  base: ValueOrMissing,
  exponent: ValueOrMissing,
  call: OperatorCallContext,
): ValueOrMissing {
  if (isNullish(base) || isNullish(exponent)) return null;
  if (!isNumeric(base)) {
    throw mqlError(28762, `$pow's base must be numeric, not ${typeNameOfValue(base)}`);
  }
  if (!isNumeric(exponent)) {
    throw mqlError(28763, `$pow's exponent must be numeric, not ${typeNameOfValue(exponent)}`);
  }
  const to = toDouble(exponent);
  if (isZero(base) && to < 0) {
    throw mqlError(28764, "$pow cannot take a base of 0 and a negative exponent");
  }
  const decimals = finiteDecimals(base, exponent, call);
  if (decimals !== undefined) return packDecimal128(powerOfDecimal(...decimals));
  if (isInteger(base) && isInteger(exponent)) {
    const whole = wholePower(BigInt(base), BigInt(exponent));
    const isLong = typeof base === "bigint" || typeof exponent === "bigint";
    if (whole !== undefined) return isLong ? whole : narrowestInteger(whole);
  }
  return resultOf(toDouble(base) ** to, base, exponent);
}

/** Returns base^exponent, or undefined if the result is not an int64. */
function wholePower(base: bigint, exponent: bigint): bigint | undefined {
  if (base === 1n || base === -1n) return exponent % 2n === 0n ? 1n : base;
  if (base === 0n) return exponent === 0n ? 1n : 0n;
  if (exponent < 0n || exponent > 63n) return undefined;
  const result = base ** exponent;
  return BigInt.asIntN(64, result) === result ? result : undefined;
}

function angleOfPoint(
  y: ValueOrMissing,
  x: ValueOrMissing,
  call: OperatorCallContext,
): ValueOrMissing {
  if (isNullish(x) || isNullish(y)) return null;
  if (!isNumeric(y) || !isNumeric(x)) {
    const [code, wrong] = isNumeric(y) ? [51045, x] : [51044, y];
    throw mqlError(code, `$atan2 only supports numeric types, not ${typeNameOfValue(wrong)}`);
  }
  const decimals = finiteDecimals(y, x, call);
  if (decimals !== undefined) return packDecimal128(arcTangent2(...decimals));
  return resultOf(Math.atan2(toDouble(y), toDouble(x)), y, x);
}
