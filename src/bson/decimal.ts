/**
 * Decimal128 as BSON has it: IEEE 754 with a binary coefficient (BID), 16 bytes, little-endian.
 *
 *   bits 127      sign
 *        126–113  exponent + 6176, 14 bits, unless they begin with 11
 *        112–0    coefficient, at most 10^34 - 1
 *
 * Bits 126–122 are 11110 for infinity and 11111 for NaN.
 */
import { countCpuWork } from "../base/work-meter.ts";
import { Decimal128 } from "./types.ts";

/**
 * The `cpuWorkMeter` units counted for each decode or encode, since a decimal operation takes
 * microseconds.
 */
const DECIMAL_WORK = 100;

export const DECIMAL_DIGITS_MAX = 34;
export const DECIMAL128_EXPONENT_MIN = -6176;
export const DECIMAL128_EXPONENT_MAX = 6111;
const EXPONENT_BIAS = -DECIMAL128_EXPONENT_MIN;
const COEFFICIENT_BITS = 113n;
const coefficientMax = 10n ** BigInt(DECIMAL_DIGITS_MAX) - 1n;
const coefficientMask = (1n << COEFFICIENT_BITS) - 1n;

/** The number coefficient * 10^exponent. The coefficient is never negative. */
export interface FiniteDecimal {
  readonly kind: "finite";
  readonly isNegative: boolean;
  readonly coefficient: bigint;
  readonly exponent: number;
}

export type Decimal =
  | FiniteDecimal
  | { readonly kind: "infinity"; readonly isNegative: boolean }
  | { readonly kind: "nan" };

/** Decodes a Decimal128 into its sign, coefficient and exponent. */
export function unpackDecimal128({ bytes }: Decimal128): Decimal {
  countCpuWork(DECIMAL_WORK);
  const bits = (bytes.readBigUInt64LE(8) << 64n) | bytes.readBigUInt64LE(0);
  const isNegative = bits >> 127n === 1n;
  const combination = Number((bits >> 122n) & 0x1fn);
  if (combination === 0b11111) return { kind: "nan" };
  if (combination === 0b11110) return { kind: "infinity", isNegative };
  // If the two bits after the sign are 11, the exponent is stored two bits lower. This form implies
  // a coefficient above the maximum, which the standard reads as zero.
  const isLarge = combination >> 3 === 0b11;
  const shift = isLarge ? COEFFICIENT_BITS - 2n : COEFFICIENT_BITS;
  const exponent = Number((bits >> shift) & 0x3fffn) - EXPONENT_BIAS;
  const stored = bits & coefficientMask;
  const coefficient = isLarge || stored > coefficientMax ? 0n : stored;
  return { kind: "finite", isNegative, coefficient, exponent };
}

/** Encodes a decimal. Its coefficient and exponent must be in range: see roundToDecimal128(). */
export function packDecimal128(decimal: Decimal): Decimal128 {
  countCpuWork(DECIMAL_WORK);
  const bytes = Buffer.allocUnsafe(16);
  let bits: bigint;
  if (decimal.kind === "nan") bits = 0b11111n << 122n;
  else if (decimal.kind === "infinity") bits = 0b11110n << 122n;
  else bits = (BigInt(decimal.exponent + EXPONENT_BIAS) << COEFFICIENT_BITS) | decimal.coefficient;
  if (decimal.kind !== "nan" && decimal.isNegative) bits |= 1n << 127n;
  bytes.writeBigUInt64LE(BigInt.asUintN(64, bits), 0);
  bytes.writeBigUInt64LE(bits >> 64n, 8);
  return new Decimal128(bytes);
}

/** Converts a decimal to the nearest double. */
export function decimalToDouble(value: Decimal128): number {
  const decimal = unpackDecimal128(value);
  if (decimal.kind === "nan") return Number.NaN;
  const sign = decimal.isNegative ? -1 : 1;
  if (decimal.kind === "infinity") return sign * Number.POSITIVE_INFINITY;
  return sign * Number(`${decimal.coefficient}e${decimal.exponent}`);
}
