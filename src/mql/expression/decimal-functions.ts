/**
 * Computes square roots, logarithms, powers and trigonometric functions of decimals, accurate in
 * nearly all 34 digits. The arithmetic is fixed-point, on bigints that represent multiples of
 * 10^-PLACES.
 */
import {
  decimalNaN,
  decimalFromBigInt,
  padToFullPrecision,
  infiniteDecimal,
} from "../../bson/decimal-arithmetic.ts";
import type { Decimal, FiniteDecimal } from "../../bson/decimal.ts";

/**
 * The number of fixed-point decimal places. It far exceeds the 34 digits of a result, because small
 * results have leading zeros.
 */
const PLACES = 90;
const one = 10n ** BigInt(PLACES);
/** Below this power of ten, functions such as sin and tan are equal to their argument. */
const TINY_EXPONENT = -30;
/** For exponents beyond this magnitude, e^x overflows to infinity or underflows to 0. */
const POWER_MAX = 20_000n;
const zero: Decimal = { kind: "finite", isNegative: false, coefficient: 0n, exponent: 0 };

/**
 * Converts a decimal to fixed-point, as a multiple of 10^-places. The caller must rule out huge
 * values.
 */
function fixed({ isNegative, coefficient, exponent }: FiniteDecimal, places = PLACES): bigint {
  const shift = exponent + places;
  const value =
    shift >= 0 ? coefficient * 10n ** BigInt(shift) : coefficient / 10n ** BigInt(-shift);
  return isNegative ? -value : value;
}

/** Converts a fixed-point number to a decimal and removes trailing zeros from its fraction. */
function decimalAt(value: bigint, exponent = -PLACES): Decimal {
  const decimal = decimalFromBigInt(value, exponent);
  if (decimal.kind !== "finite") return decimal;
  let { coefficient, exponent: power } = decimal;
  while (power < 0 && coefficient !== 0n && coefficient % 10n === 0n) {
    coefficient /= 10n;
    power++;
  }
  return coefficient === 0n ? zero : { ...decimal, coefficient, exponent: power };
}

function magnitude({ coefficient, exponent }: FiniteDecimal): number {
  return coefficient === 0n ? Number.NEGATIVE_INFINITY : String(coefficient).length + exponent;
}

function rootOf(value: bigint): bigint {
  if (value < 2n) return value;
  let guess = 1n << BigInt((value.toString(16).length * 4 + 1) >> 1);
  for (;;) {
    const next = (guess + value / guess) >> 1n;
    if (next >= guess) return guess;
    guess = next;
  }
}

/** Returns the square root. The argument must not be negative. */
export function sqrtOfDecimal({ coefficient, exponent }: FiniteDecimal): Decimal {
  const isOdd = exponent % 2 !== 0;
  const [value, power] = isOdd ? [coefficient * 10n, exponent - 1] : [coefficient, exponent];
  return decimalAt(rootOf(value * one * one), power / 2 - PLACES);
}

/** Sums a series until its terms reach 0. `next` computes each term from the previous term. */
function series(first: bigint, next: (term: bigint, index: bigint) => bigint): bigint {
  let sum = first;
  let term = first;
  for (let index = 1n; term !== 0n; index++) {
    term = next(term, index);
    sum += term;
  }
  return sum;
}

/**
 * Sums z^(2n + 1) / (2n + 1). With a `sign` of -1 the terms alternate, which gives the arc tangent.
 */
function arcSeries(z: bigint, sign: 1n | -1n): bigint {
  const square = (sign * z * z) / one;
  let sum = z;
  let power = z;
  for (let divisor = 3n; power !== 0n; divisor += 2n) {
    power = (power * square) / one;
    sum += power / divisor;
  }
  return sum;
}

/** Returns the natural logarithm of a fixed-point number from 1 to 10. */
function fixedLog(value: bigint): bigint {
  const root = rootOf(rootOf(value * one) * one);
  return 8n * arcSeries(((root - one) * one) / (root + one), 1n);
}

const logOfTen = fixedLog(10n * one);

/** Returns the natural logarithm in fixed-point. The argument must be positive. */
function naturalLog(value: FiniteDecimal): bigint {
  const power = magnitude(value) - 1;
  const digits = fixed({ ...value, exponent: value.exponent - power });
  return fixedLog(digits) + BigInt(power) * logOfTen;
}

export function logOfDecimal(value: FiniteDecimal): Decimal {
  return decimalAt(naturalLog(value));
}

export function logToBase(value: FiniteDecimal, base: FiniteDecimal): Decimal {
  return decimalAt((naturalLog(value) * one) / naturalLog(base));
}

/** Returns e^value for a fixed-point exponent. */
function exponential(value: bigint): Decimal {
  if (value > POWER_MAX * one) return infiniteDecimal(false);
  if (value < -POWER_MAX * one) return zero;
  let power = value / logOfTen;
  if (value < power * logOfTen) power--;
  const rest = value - power * logOfTen;
  const digits = series(one, (term, index) => (term * rest) / one / index);
  return decimalAt(digits, Number(power) - PLACES);
}

export function expOfDecimal(value: FiniteDecimal): Decimal {
  if (magnitude(value) > 6) return value.isNegative ? zero : infiniteDecimal(false);
  return exponential(fixed(value));
}

/**
 * Integer exponents up to this limit are computed by multiplication, so the result is exact if it
 * is representable.
 */
const PRODUCTS_MAX = 100n;

/** Returns base^power, padded to all 34 digits even if the result is exact. */
export function powerOfDecimal(base: FiniteDecimal, power: FiniteDecimal): Decimal {
  return padToFullPrecision(anyPower(base, power));
}

function anyPower(base: FiniteDecimal, power: FiniteDecimal): Decimal {
  const whole = wholeOf(power);
  if (power.coefficient === 0n) return decimalAt(1n, 0);
  if (base.coefficient === 0n) return zero;
  if (base.isNegative && whole === undefined) return decimalNaN;
  const isNegative = base.isNegative && whole !== undefined && whole % 2n !== 0n;
  if (whole !== undefined && whole > 0n && whole <= PRODUCTS_MAX) {
    const value = base.coefficient ** whole;
    return decimalAt(isNegative ? -value : value, base.exponent * Number(whole));
  }
  const positive = { ...base, isNegative: false };
  const isLarge = magnitude(power) > 40;
  const logarithm = naturalLog(positive);
  const product = isLarge
    ? (logarithm < 0n === power.isNegative ? 1n : -1n) *
      (logarithm === 0n ? 0n : 2n * POWER_MAX * one)
    : (logarithm * fixed(power)) / one;
  const result = exponential(product);
  return result.kind === "nan" ? result : { ...result, isNegative };
}

/** Converts a decimal to a bigint. Returns undefined if it has a fractional part. */
function wholeOf({ isNegative, coefficient, exponent }: FiniteDecimal): bigint | undefined {
  const unit = 10n ** BigInt(Math.abs(exponent));
  if (exponent < 0 && coefficient % unit !== 0n) return undefined;
  const whole = exponent < 0 ? coefficient / unit : coefficient * unit;
  return isNegative ? -whole : whole;
}

/** Computes pi to the given number of decimal places with Machin's formula. */
function piWith(places: number): bigint {
  const unit = 10n ** BigInt(places + 10);
  const inverse = (x: bigint): bigint => {
    let sum = unit / x;
    let power = unit / x;
    for (let divisor = 3n, sign = -1n; power !== 0n; divisor += 2n, sign = -sign) {
      power /= x * x;
      sum += (sign * power) / divisor;
    }
    return sum;
  };
  return (16n * inverse(5n) - 4n * inverse(239n)) / 10n ** 10n;
}

const pi = piWith(PLACES);

/**
 * Reduces an angle to the range from -pi to pi. Each integer digit of the angle requires one more
 * digit of pi.
 */
function reducedAngle(value: FiniteDecimal): bigint {
  const extra = Math.max(0, magnitude(value));
  const turn = 2n * (extra === 0 ? pi : piWith(PLACES + extra));
  const angle = fixed(value, PLACES + extra) % turn;
  const near = 2n * angle > turn ? angle - turn : 2n * angle < -turn ? angle + turn : angle;
  return near / 10n ** BigInt(extra);
}

function fixedSine(angle: bigint): bigint {
  const square = (angle * angle) / one;
  return series(angle, (term, n) => (-term * square) / one / (2n * n * (2n * n + 1n)));
}

function fixedCosine(angle: bigint): bigint {
  const square = (angle * angle) / one;
  return series(one, (term, n) => (-term * square) / one / ((2n * n - 1n) * 2n * n));
}

function fixedArcTangent(value: bigint): bigint {
  if (value < 0n) return -fixedArcTangent(-value);
  if (value > one) return pi / 2n - fixedArcTangent((one * one) / value);
  const half = (value * one) / (one + rootOf(one * one + value * value));
  const quarter = (half * one) / (one + rootOf(one * one + half * half));
  return 4n * arcSeries(quarter, -1n);
}

type Angle = (value: FiniteDecimal) => Decimal;

/**
 * Wraps a function for which f(x) is approximately x near 0, so that tiny arguments are returned
 * unchanged.
 */
function identityNearZero(compute: (value: FiniteDecimal) => bigint): Angle {
  return (value) => (magnitude(value) < TINY_EXPONENT ? value : decimalAt(compute(value)));
}

/** The trigonometric and hyperbolic functions. They return NaN outside their domain. */
export const decimalTrigFunctions = {
  sin: identityNearZero((value) => fixedSine(reducedAngle(value))),
  cos: (value) => decimalAt(fixedCosine(reducedAngle(value))),
  tan: identityNearZero((value) => {
    const angle = reducedAngle(value);
    return (fixedSine(angle) * one) / fixedCosine(angle);
  }),
  asin: (value) => arcSine(value, false),
  acos: (value) => arcSine(value, true),
  atan: (value) => {
    if (magnitude(value) < TINY_EXPONENT) return value;
    const isHuge = magnitude(value) > PLACES;
    const sign = value.isNegative ? -1n : 1n;
    return decimalAt(isHuge ? (sign * pi) / 2n : fixedArcTangent(fixed(value)));
  },
  sinh: (value) => hyperbolic(value, -1n),
  cosh: (value) => hyperbolic(value, 1n),
  tanh: identityNearZero((value) => {
    if (magnitude(value) > 3) return value.isNegative ? -one : one;
    const [up, down] = powersOf(value);
    return ((up - down) * one) / (up + down);
  }),
  asinh: (value) => areaFunction(value, 1n),
  acosh: (value) => {
    const isBelow1 = value.isNegative || (magnitude(value) <= 1 && fixed(value) < one);
    return isBelow1 ? decimalNaN : areaFunction(value, -1n);
  },
  atanh: (value) => {
    if (magnitude(value) < TINY_EXPONENT) return value;
    const x = magnitude(value) > 1 ? 2n * one : fixed({ ...value, isNegative: false });
    if (x >= one) return x === one ? infiniteDecimal(value.isNegative) : decimalNaN;
    const result = fixedLogOfAny(((one + x) * one) / (one - x)) / 2n;
    return decimalAt(value.isNegative ? -result : result);
  },
} satisfies Record<string, Angle>;

function arcSine(value: FiniteDecimal, isCosine: boolean): Decimal {
  if (!isCosine && magnitude(value) < TINY_EXPONENT) return value;
  if (magnitude(value) > 1) return decimalNaN;
  const x = fixed(value);
  if (x > one || x < -one) return decimalNaN;
  const rest = rootOf(one * one - x * x);
  const angle = rest === 0n ? ((x < 0n ? -1n : 1n) * pi) / 2n : fixedArcTangent((x * one) / rest);
  return decimalAt(isCosine ? pi / 2n - angle : angle);
}

/** Returns e^value and e^-value in fixed-point. */
function powersOf(value: FiniteDecimal): readonly [bigint, bigint] {
  const x = fixed(value);
  const positive = x < 0n ? -x : x;
  const turns = positive / logOfTen;
  const rest = positive - turns * logOfTen;
  const up = series(one, (term, index) => (term * rest) / one / index) * 10n ** turns;
  const down = (one * one) / up;
  return x < 0n ? [down, up] : [up, down];
}

/** Computes cosh or sinh as (e^x ± e^-x) / 2. */
function hyperbolic(value: FiniteDecimal, sign: 1n | -1n): Decimal {
  const isSine = sign === -1n;
  if (isSine && magnitude(value) < TINY_EXPONENT) return value;
  if (magnitude(value) > 5) return infiniteDecimal(isSine && value.isNegative);
  const [up, down] = powersOf(value);
  return decimalAt((up + sign * down) / 2n);
}

/** Computes asinh or acosh as ln(x + sqrt(x² ± 1)). */
function areaFunction(value: FiniteDecimal, sign: 1n | -1n): Decimal {
  if (sign === 1n && magnitude(value) < TINY_EXPONENT) return value;
  const positive = { ...value, isNegative: false };
  let result: bigint;
  if (magnitude(value) > PLACES / 2) {
    const two = decimalFromBigInt(2n) as FiniteDecimal;
    result = naturalLog(positive) + naturalLog(two);
  } else {
    const x = fixed(positive);
    result = fixedLogOfAny(x + rootOf(x * x + sign * one * one));
  }
  return decimalAt(value.isNegative ? -result : result);
}

function fixedLogOfAny(value: bigint): bigint {
  return value <= 0n ? 0n : naturalLog(decimalParts(value));
}

function decimalParts(coefficient: bigint): FiniteDecimal {
  return { kind: "finite", isNegative: false, coefficient, exponent: -PLACES };
}

/** Returns the angle of the point (x, y), like Math.atan2(). */
export function arcTangent2(y: FiniteDecimal, x: FiniteDecimal): Decimal {
  const sign = y.isNegative ? -1n : 1n;
  if (y.coefficient === 0n) return x.isNegative ? decimalAt(sign * pi) : y;
  if (x.coefficient === 0n) return decimalAt((sign * pi) / 2n);
  const ratio = magnitude(y) - magnitude(x);
  let angle: bigint;
  if (ratio > PLACES) angle = (sign * pi) / 2n;
  else {
    // Both coordinates are scaled by the same power of 10.
    const shift = -Math.max(magnitude(y), magnitude(x));
    const [a, b] = [y, x].map((value) => {
      return fixed({ ...value, isNegative: false, exponent: value.exponent + shift });
    }) as [bigint, bigint];
    const near = b === 0n ? pi / 2n : fixedArcTangent((a * one) / b);
    angle = sign * (x.isNegative ? pi - near : near);
  }
  return decimalAt(angle);
}

/** Converts degrees to radians, or radians to degrees. */
export function convertAngleUnit(value: FiniteDecimal, isToRadians: boolean): Decimal {
  const { coefficient, exponent, isNegative } = value;
  const positive = isToRadians ? (coefficient * pi) / 180n : (coefficient * 180n * one * one) / pi;
  return decimalAt(isNegative ? -positive : positive, exponent - PLACES);
}
