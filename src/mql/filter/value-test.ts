/**
 * Defines predicates on encoded values. Filters are compiled to these predicates, so that documents
 * need not be decoded.
 *
 * A predicate takes the buffer, the BSON type and the value's offset as separate arguments, because
 * allocating an object per value would cost more than most tests. A missing value has type 0, which
 * BSON does not use.
 */
import { compareRawToValue } from "../../bson/compare-raw.ts";
import { compareValues } from "../../bson/compare.ts";
import type { StringComparator } from "../../bson/compare.ts";
import { endOfValue, int32At, readValue } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { bsonTypes } from "../../bson/types.ts";
import { isLargeRawValue } from "../large-values.ts";
import { combineConditions } from "./condition-list.ts";

export type ValueTest = (bytes: Buffer, type: number, at: number) => boolean;

/** A predicate on the encoded document that begins at offset `at`. */
export type DocumentTest = (bytes: Buffer, at: number) => boolean;

export const MISSING_TYPE = 0;

export const matchAlways: ValueTest = () => true;
export const matchNever: ValueTest = () => false;

/** Decodes a value. Returns undefined if it is missing. */
export function valueAt(bytes: Buffer, type: number, at: number): BsonValue | undefined {
  if (type === MISSING_TYPE) return undefined;
  return readValue({ bytes, type, at, end: endOfValue(bytes, type, at) });
}

/**
 * Returns a function that compares a stored value with other values. A small stored value is
 * decoded once, and a large one is compared in its encoded form.
 */
export function rawValueComparator(
  raw: RawValue,
  compareText?: StringComparator,
): (other: BsonValue) => number {
  if (isLargeRawValue(raw)) return (other) => compareRawToValue(raw, other, compareText);
  const value = readValue(raw);
  return (other) => compareValues(value, other, compareText);
}

/** Combines tests with AND, evaluating them in order. */
export function allOf(tests: readonly ValueTest[]): ValueTest {
  const [first, second, third] = tests;
  if (first === undefined) return matchAlways;
  if (second === undefined) return first;
  if (third === undefined) {
    return (bytes, type, at) => first(bytes, type, at) && second(bytes, type, at);
  }
  return combineConditions(tests, false);
}

/** Combines tests with OR. */
export function anyOf(tests: readonly ValueTest[]): ValueTest {
  return combineConditions(tests, true);
}

/** Returns the offset after the zero byte that terminates the field name at `at`. */
export function offsetAfterName(bytes: Buffer, at: number): number {
  let next = at;
  while (bytes[next] !== 0) next++;
  return next + 1;
}

export function isStringType(type: number): boolean {
  return type === bsonTypes.string || type === bsonTypes.symbol;
}

/** Decodes the BSON string at offset `at`. */
export function textAt(bytes: Buffer, at: number): string {
  return bytes.toString("utf8", at + 4, at + 3 + int32At(bytes, at));
}

export function hasBytesAt(bytes: Buffer, at: number, wanted: Buffer): boolean {
  const { length } = wanted;
  for (let each = 0; each < length; each++) if (bytes[at + each] !== wanted[each]) return false;
  return true;
}
