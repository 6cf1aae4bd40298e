/**
 * IEEE 754 decimal arithmetic with 34 digits and half-to-even rounding. An exact result keeps the
 * preferred exponent of its operands (1.20 + 1.3 = 2.50); an inexact result has 34 digits.
 */
import { DECIMAL_DIGITS_MAX, DECIMAL128_EXPONENT_MAX, DECIMAL128_EXPONENT_MIN } from "./decimal.ts";
import type { Decimal, FiniteDecimal } from "./decimal.ts";

const fullCoefficient = 10n ** BigInt(DECIMAL_DIGITS_MAX);

export const decimalNaN: Decimal = { kind: "nan" };

export function infiniteDecimal(isNegative: boolean): Decimal {
  return { kind: "infinity", isNegative };
}

/** Returns value * 10^exponent, rounded to fit a decimal128. */
export function decimalFromBigInt(value: bigint, exponent = 0): Decimal {
  const isNegative = value < 0n;
  return roundToDecimal128({ isNegative, coefficient: isNegative ? -value : value, exponent });
}

type Parts = Omit<FiniteDecimal, "kind">;

/** Rounds half to even to the nearest decimal128. A number that is too large becomes infinite. */
export function roundToDecimal128({ isNegative, coefficient, exponent }: Parts): Decimal {
  const digits = countDigits(coefficient);
  const extra = Math.max(digits - DECIMAL_DIGITS_MAX, DECIMAL128_EXPONENT_MIN - exponent, 0);
  let rounded = coefficient;
  let power = exponent + extra;
  if (extra > digits) rounded = 0n;
  else if (extra > 0) rounded = divideRoundHalfEven(coefficient, 10n ** BigInt(extra));
  if (rounded === fullCoefficient) {
    rounded /= 10n;
    power++;
  }
  if (power > DECIMAL128_EXPONENT_MAX) {
    const missing = power - DECIMAL128_EXPONENT_MAX;
    power = DECIMAL128_EXPONENT_MAX;
    if (rounded !== 0n) {
      if (countDigits(rounded) + missing > DECIMAL_DIGITS_MAX) return infiniteDecimal(isNegative);
      rounded *= 10n ** BigInt(missing);
    }
  }
  return { kind: "finite", isNegative, coefficient: rounded, exponent: power };
}

export function countDigits(coefficient: bigint): number {
  return coefficient === 0n ? 0 : String(coefficient).length;
}

/** Divides and rounds half to even. Neither operand may be negative. */
export function divideRoundHalfEven(value: bigint, by: bigint): bigint {
  const quotient = value / by;
  const twice = 2n * (value - quotient * by);
  return twice > by || (twice === by && (quotient & 1n) === 1n) ? quotient + 1n : quotient;
}

/** Pads the coefficient with zeros to the maximum number of digits, without changing the value. */
export function padToFullPrecision(value: Decimal): Decimal {
  if (value.kind !== "finite" || value.coefficient === 0n) return value;
  const more = Math.min(
    DECIMAL_DIGITS_MAX - countDigits(value.coefficient),
    value.exponent - DECIMAL128_EXPONENT_MIN,
  );
  if (more <= 0) return value;
  const coefficient = value.coefficient * 10n ** BigInt(more);
  return { ...value, coefficient, exponent: value.exponent - more };
}

export function negateDecimal(value: Decimal): Decimal {
  return value.kind === "nan" ? value : { ...value, isNegative: !value.isNegative };
}

/**
 * If two exponents differ by more than this, the smaller addend affects only the rounding
 * direction.
 */
const EXPONENT_GAP_MAX = 80;

export function addDecimals(a: Decimal, b: Decimal): Decimal {
  if (a.kind === "nan" || b.kind === "nan") return decimalNaN;
  if (a.kind === "infinity") {
    return b.kind === "infinity" && a.isNegative !== b.isNegative ? decimalNaN : a;
  }
  if (b.kind === "infinity") return b;
  const [high, low] = a.exponent >= b.exponent ? [a, b] : [b, a];
  let small = signedCoefficient(low);
  let exponent = low.exponent;
  if (high.exponent - exponent > EXPONENT_GAP_MAX && high.coefficient !== 0n) {
    if (small !== 0n) small = small < 0n ? -1n : 1n;
    exponent = high.exponent - EXPONENT_GAP_MAX;
  }
  if (high.coefficient === 0n) return sumOf(signedCoefficient(low), low.exponent, [a, b]);
  const large = signedCoefficient(high) * 10n ** BigInt(high.exponent - exponent);
  return sumOf(large + small, exponent, [a, b]);
}

function sumOf(value: bigint, exponent: number, parts: readonly FiniteDecimal[]): Decimal {
  if (value !== 0n) return decimalFromBigInt(value, exponent);
  const isNegative = parts.every((part) => part.isNegative);
  return roundToDecimal128({ isNegative, coefficient: 0n, exponent });
}

export function signedCoefficient({ isNegative, coefficient }: FiniteDecimal): bigint {
  return isNegative ? -coefficient : coefficient;
}

export function isZeroDecimal(value: Decimal): boolean {
  return value.kind === "finite" && value.coefficient === 0n;
}

export function multiplyDecimals(a: Decimal, b: Decimal): Decimal {
  if (a.kind === "nan" || b.kind === "nan") return decimalNaN;
  const isNegative = a.isNegative !== b.isNegative;
  if (a.kind === "infinity" || b.kind === "infinity") {
    return isZeroDecimal(a) || isZeroDecimal(b) ? decimalNaN : infiniteDecimal(isNegative);
  }
  const coefficient = a.coefficient * b.coefficient;
  return roundToDecimal128({ isNegative, coefficient, exponent: a.exponent + b.exponent });
}

export function divideDecimals(a: Decimal, b: Decimal): Decimal {
  if (a.kind === "nan" || b.kind === "nan") return decimalNaN;
  const isNegative = a.isNegative !== b.isNegative;
  if (a.kind === "infinity") {
    return b.kind === "infinity" ? decimalNaN : infiniteDecimal(isNegative);
  }
  if (b.kind === "infinity") {
    return roundToDecimal128({ isNegative, coefficient: 0n, exponent: DECIMAL128_EXPONENT_MIN });
  }
  if (b.coefficient === 0n) {
    return a.coefficient === 0n ? decimalNaN : infiniteDecimal(isNegative);
  }
  const best = a.exponent - b.exponent;
  if (a.coefficient === 0n)
    return roundToDecimal128({ isNegative, coefficient: 0n, exponent: best });
  const longer = countDigits(b.coefficient) - countDigits(a.coefficient);
  const shift = Math.max(0, DECIMAL_DIGITS_MAX + 2 + longer);
  const dividend = a.coefficient * 10n ** BigInt(shift);
  let coefficient = dividend / b.coefficient;
  let exponent = best - shift;
  if (coefficient * b.coefficient !== dividend) {
    // Append a sticky digit for the remainder, so that an inexact quotient is not rounded as a tie.
    coefficient = 10n * coefficient + 1n;
    return roundToDecimal128({ isNegative, coefficient, exponent: exponent - 1 });
  }
  while (exponent < best && coefficient % 10n === 0n) {
    coefficient /= 10n;
    exponent++;
  }
  return roundToDecimal128({ isNegative, coefficient, exponent });
}

/** Returns the remainder of a truncating division, which has the sign of `a`. */
export function remainderOfDecimals(a: Decimal, b: Decimal): Decimal {
  if (a.kind !== "finite" || b.kind === "nan" || isZeroDecimal(b)) return decimalNaN;
  if (b.kind === "infinity") return a;
  const exponent = Math.min(a.exponent, b.exponent);
  const dividend = a.coefficient * 10n ** BigInt(a.exponent - exponent);
  const coefficient = dividend % (b.coefficient * 10n ** BigInt(b.exponent - exponent));
  return roundToDecimal128({ isNegative: a.isNegative, coefficient, exponent });
}

export type RoundingMode = "even" | "cut" | "floor" | "ceil";

/** Rounds to a multiple of 10^exponent. Returns NaN if the result needs more than 34 digits. */
export function quantizeDecimal(value: Decimal, exponent: number, mode: RoundingMode): Decimal {
  if (value.kind !== "finite") return value;
  const { isNegative, coefficient } = value;
  const shift = exponent - value.exponent;
  let rounded: bigint;
  if (shift <= 0) {
    if (coefficient !== 0n && countDigits(coefficient) - shift > DECIMAL_DIGITS_MAX)
      return decimalNaN;
    rounded = coefficient === 0n ? 0n : coefficient * 10n ** BigInt(-shift);
  } else {
    const unit = 10n ** BigInt(shift);
    const isUp = mode === (isNegative ? "floor" : "ceil") && coefficient % unit !== 0n;
    rounded = mode === "even" ? divideRoundHalfEven(coefficient, unit) : coefficient / unit;
    if (isUp) rounded++;
  }
  return { kind: "finite", isNegative, coefficient: rounded, exponent };
}

/** Returns the square root, or NaN for a negative number. */
export function decimalSquareRoot(value: Decimal): Decimal {
  if (value.kind === "nan" || isZeroDecimal(value)) return value;
  if (value.isNegative) return decimalNaN;
  if (value.kind === "infinity") return value;
  const { coefficient, exponent } = value;
  let shift = Math.max(0, 2 * (DECIMAL_DIGITS_MAX + 2) - countDigits(coefficient));
  if ((exponent - shift) % 2 !== 0) shift++;
  const square = coefficient * 10n ** BigInt(shift);
  let root = integerSquareRoot(square);
  let power = (exponent - shift) / 2;
  if (root * root !== square) {
    return roundToDecimal128({
      isNegative: false,
      coefficient: 10n * root + 1n,
      exponent: power - 1,
    });
  }
  const best = Math.floor(exponent / 2);
  while (power < best && root % 10n === 0n) {
    root /= 10n;
    power++;
  }
  return roundToDecimal128({ isNegative: false, coefficient: root, exponent: power });
}

/** Returns the integer square root, rounded down, using Newton's method. */
function integerSquareRoot(value: bigint): bigint {
  let root = 1n << BigInt(Math.ceil(value.toString(2).length / 2));
  for (;;) {
    const next = (root + value / root) >> 1n;
    if (next >= root) return root;
    root = next;
  }
}
