/** Neumaier summation: the rounding errors of a sum are added up separately and applied at the end. */

/** A sum of finite values that are scaled by this factor cannot overflow. */
export const OVERFLOW_SCALE = 2 ** -64;

/** Returns the part of `a + b` that is lost in rounding. */
export function roundingError(a: number, b: number): number {
  const sum = a + b;
  return Math.abs(a) >= Math.abs(b) ? a - sum + b : b - sum + a;
}

/** The error of an infinite sum is meaningless, and would turn the sum into NaN. */
export function correctedSum(sum: number, error: number): number {
  return Number.isFinite(sum) ? sum + error : sum;
}

/** Uses the scaled sum if the plain sum has overflowed. */
export function meanOf(sum: number, scaledSum: number, count: number): number {
  return Number.isFinite(sum) ? sum / count : scaledSum / count / OVERFLOW_SCALE;
}
