/**
 * Converts payloads given as JSON values to the compact JSON text that is stored. Integers beyond
 * 2^53 are rejected, because parsing may have rounded them.
 */
import { invalidFieldError } from "../../base/invalid-argument.ts";

/** The maximum nesting depth of a payload. Deeper values could overflow the stack. */
const levelsMax = 500;

/**
 * Serializes a parsed JSON value. Throws INVALID_ARGUMENT, naming `field`, if the value is inexact
 * or nested too deeply.
 */
export function stringifyJsonPayload(value: unknown, field: string): string {
  checkNoRoundedNumbers(value, field);
  return JSON.stringify(value);
}

/** Text is stored as it is, any other value as JSON. */
export function toPayloadText(value: unknown, field: string): string {
  return typeof value === "string" ? value : stringifyJsonPayload(value, field);
}

/** Throws INVALID_ARGUMENT if parsing may have rounded a number in the value. */
export function checkNoRoundedNumbers(value: unknown, field: string): void {
  checkExact(value, field, levelsMax);
}

function checkExact(value: unknown, field: string, levels: number): void {
  if (typeof value === "number") {
    const isExact = Number.isSafeInteger(value) || (Number.isFinite(value) && value % 1 !== 0);
    if (!isExact)
      throw invalidFieldError(field, value, "integers below 2^53, or the payload as text");
  }
  if (typeof value !== "object" || value === null) return;
  if (levels === 0) throw invalidFieldError(field, undefined, `at most ${levelsMax} levels`);
  for (const inner of Object.values(value)) checkExact(inner, field, levels - 1);
}
