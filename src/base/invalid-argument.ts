/**
 * Builds invalid-argument errors for all interfaces, such as "Invalid body.id 7: expected string".
 */
import { truncateValue } from "./truncate-value.ts";
import { CronosError } from "./errors.ts";
import { nearestName } from "./nearest-name.ts";

/** The maximum length of a value in a message, so that errors do not echo huge payloads. */
const valueCharsMax = 200;

/**
 * Returns an INVALID_ARGUMENT error with the field, its value (unless undefined) and the
 * expectation.
 */
export function invalidFieldError(field: string, value: unknown, expected: string): CronosError {
  return refusal(
    { field, value, expected },
    value === undefined ? "" : ` ${abbreviateValue(value)}`,
  );
}

/** Works like invalidFieldError(), but also prints the value when it is undefined. */
export function invalidArgumentError(field: string, value: unknown, expected: string): CronosError {
  return refusal({ field, value, expected }, ` ${abbreviateValue(value)}`);
}

interface Fault {
  readonly field: string;
  readonly value: unknown;
  readonly expected: string;
}

function refusal(fault: Fault, text: string): CronosError {
  const message = `Invalid ${fault.field}${text}: expected ${fault.expected}`;
  return new CronosError("INVALID_ARGUMENT", message, { details: { ...fault } });
}

/** Builds the "expected" text for an unknown field: the valid names and a spelling suggestion. */
export function describeValidNames(name: string, known: readonly string[]): string {
  if (known.length === 0) return "no such field";
  if (known.length === 1) return `only ${known[0]}`;
  const nearest = nearestName(name, known);
  const names = `one of ${known.join(", ")}`;
  return nearest === undefined ? names : `${names}; did you mean ${nearest}?`;
}

/**
 * Formats a value for a message, truncated to about 200 characters. Large values cost no extra
 * time.
 */
export function abbreviateValue(value: unknown): string {
  const text = formatValue(value);
  return text.length <= valueCharsMax ? text : `${text.slice(0, valueCharsMax)}…`;
}

function formatValue(value: unknown): string {
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return "(a function)";
  // Format numbers with String(), because JSON would print NaN and Infinity as null.
  if (typeof value === "number") return String(value);
  if (ArrayBuffer.isView(value)) return `(${value.byteLength} bytes)`;
  try {
    return JSON.stringify(truncateValue(value, valueCharsMax)) ?? String(value);
  } catch {
    // The value is circular, or nested more deeply than JSON.stringify() can handle.
    return "(nested deeply)";
  }
}
