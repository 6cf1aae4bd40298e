/**
 * Scalar math functions such as abs, round, sin, log and pow. An undefined result, such as the
 * square root of -1, is NaN and is returned as null. abs, round, ceil and floor preserve integers.
 */
import type { FieldValue } from "./point-stream-transform.ts";
import { multiplyInt } from "./int64.ts";

const unary: Readonly<Record<string, (x: number) => number>> = {
  abs: Math.abs,
  acos: Math.acos,
  asin: Math.asin,
  atan: Math.atan,
  ceil: Math.ceil,
  cos: Math.cos,
  exp: Math.exp,
  floor: Math.floor,
  ln: Math.log,
  log2: Math.log2,
  log10: Math.log10,
  round: roundHalfAway,
  sin: Math.sin,
  sqrt: Math.sqrt,
  tan: Math.tan,
};

const binary: Readonly<Record<string, (x: number, y: number) => number>> = {
  atan2: Math.atan2,
  pow: power,
  log: (x, base) => Math.log(x) / Math.log(base),
};

/** The functions that return an integer for an integer argument. */
const keepsIntegers: ReadonlySet<string> = new Set(["abs", "ceil", "floor", "round"]);

export function isMathFunction(name: string): boolean {
  return Object.hasOwn(unary, name) || Object.hasOwn(binary, name);
}

/** Returns the number of arguments that a math function takes. */
export function mathArity(name: string): number {
  return Object.hasOwn(binary, name) ? 2 : 1;
}

export function preservesIntegerType(name: string): boolean {
  return keepsIntegers.has(name);
}

/** Evaluates a math function. Returns null if an argument is not a number. */
export function evaluateMathFunction(
  name: string,
  args: readonly (FieldValue | null | undefined)[],
  isInteger: boolean,
): FieldValue | null {
  const [x, y] = args;
  if (typeof x !== "number" && typeof x !== "bigint") return null;
  if (isInteger && keepsIntegers.has(name)) {
    return name === "abs" && x < 0 ? multiplyInt(x, -1) : x;
  }
  const one = unary[name];
  if (one !== undefined) return one(Number(x));
  if (typeof y !== "number" && typeof y !== "bigint") return null;
  return binary[name]?.(Number(x), Number(y)) ?? null;
}

function roundHalfAway(x: number): number {
  const cut = Math.trunc(x);
  return Math.abs(x - cut) >= 0.5 ? cut + Math.sign(x) : cut;
}

/** Follows C rather than JavaScript: 1 to any power (even NaN) is 1, and so is -1 to infinity. */
function power(x: number, y: number): number {
  if (x === 1 || (x === -1 && Math.abs(y) === Infinity)) return 1;
  return x ** y;
}
