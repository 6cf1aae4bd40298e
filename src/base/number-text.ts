/**
 * Formats numbers that are stored as text. The result is a plain decimal, never with an exponent.
 */
import { invalidArgumentError } from "./invalid-argument.ts";

const withExponent = /^(-?)(\d)(?:\.(\d+))?e([+-]\d+)$/;

/**
 * Returns text such as "-0.25" or "1000000000000000000000". Throws INVALID_ARGUMENT for NaN and
 * infinities.
 */
export function formatPlainDecimal(value: number | bigint): string {
  if (typeof value === "number" && !Number.isFinite(value)) {
    throw invalidArgumentError("number", value, "a finite one");
  }
  const text = String(value);
  const [, sign, first = "", others = "", exponent] = withExponent.exec(text) ?? [];
  if (exponent === undefined) return text;
  const digits = first + others;
  const places = Number(exponent);
  // Expand the exponent by padding with zeros. That suffices, because JavaScript uses an exponent
  // only for very large integers and for fractions close to zero.
  if (places > 0) return sign + digits.padEnd(places + 1, "0");
  return `${sign}0.${"0".repeat(-places - 1)}${digits}`;
}

/** Converts a number or bigint to decimal text, and returns any other value unchanged. */
export function stringifyIfNumber<Other>(value: number | bigint | Other): string | Other {
  return typeof value === "number" || typeof value === "bigint" ? formatPlainDecimal(value) : value;
}

/** Applies stringifyIfNumber() to every value of a record. */
export function stringifyNumberValues<Other = string>(
  values: Readonly<Record<string, number | bigint | Other>>,
): Record<string, string | Other> {
  const entries = Object.entries(values);
  return Object.fromEntries(entries.map(([name, value]) => [name, stringifyIfNumber(value)]));
}
