/**
 * Compares values in MongoDB's sort order without encoding them as keys. The order matches
 * ordered-key.ts, except that strings may be compared with a collation.
 */
import { compareKeys } from "../base/key.ts";
import { countCpuWorkForBytes, countCpuWork, cpuWorkMeter } from "../base/work-meter.ts";
import { typeSortRankOf, encodeOrderedKey, typeSortRanks } from "./ordered-key.ts";
import { BsonSymbol, Decimal128, Double, isArray, isDocument, bsonTypeOf } from "./types.ts";
import type { Binary, BsonArray, BsonDate, BsonDocument, BsonValue, ObjectId } from "./types.ts";

/** A string comparator, which returns a negative number, 0 or a positive number. */
export interface StringComparator {
  (a: string, b: string): number;
  /**
   * Compares like the comparator itself, but returns NaN if the strings are so long that the caller
   * must use inSteps(). Only slow comparators have this variant.
   */
  readonly unlessLong?: StringComparator;
  readonly inSteps?: (a: string, b: string) => Generator<undefined, number, undefined>;
  /**
   * Returns a comparator whose calls all share the work limit of one comparison. Absent if there is
   * no limit.
   */
  readonly forParts?: () => StringComparator;
}

/** Returns the comparator to use for all strings within one comparison of arrays or documents. */
export function comparatorForNestedValues(compareText: StringComparator): StringComparator {
  return compareText.forParts?.() ?? compareText;
}

/**
 * Returns a negative number if a < b, 0 if equal, and a positive number if a > b. Missing equals
 * null.
 */
export function compareValues(
  a: BsonValue | undefined,
  b: BsonValue | undefined,
  compareText: StringComparator = compareUtf8,
): number {
  if (typeof a === "string" && typeof b === "string") return compareText(a, b);
  if (typeof a === "number" && typeof b === "number") return compareNumbers(a, b);
  return compareAny(a ?? null, b ?? null, compareText);
}

/** The number of `cpuWorkMeter` units after which compareValuesIfCheap() gives up. */
const SHORT_WORK = 8_192;
/**
 * Comparisons of arrays and documents give up and return NaN once `cpuWorkMeter` exceeds `stopAt`.
 */
const limit = { stopAt: Number.POSITIVE_INFINITY };

/**
 * Compares like compareValues(), but returns undefined if that would be slow because of a long
 * common prefix or long collated strings.
 */
export function compareValuesIfCheap(
  a: BsonValue,
  b: BsonValue,
  compareText?: StringComparator,
): number | undefined {
  const isPlainText = typeof a === "string" && compareText === undefined;
  if (typeof a === "number" || isPlainText) return compareValues(a, b);
  limit.stopAt = cpuWorkMeter.done + SHORT_WORK;
  try {
    const order = compareValues(a, b, compareText?.unlessLong ?? compareText);
    if (!Number.isNaN(order)) return order;
    return isDocumentOrArray(a) || typeSortRankOf(bsonTypeOf(a)) === typeSortRanks.string
      ? undefined
      : order;
  } finally {
    limit.stopAt = Number.POSITIVE_INFINITY;
  }
}

/** Returns whether the values are the same to MongoDB: 5 and 5.0 are, {a, b} and {b, a} are not. */
export function areEqual(
  a: BsonValue | undefined,
  b: BsonValue | undefined,
  compareText?: StringComparator,
): boolean {
  return compareValues(a, b, compareText) === 0;
}

function compareAny(a: BsonValue, b: BsonValue, compareText: StringComparator): number {
  if (a === b) return 0;
  if (isDocument(a) && isDocument(b))
    return compareDocuments(a, b, comparatorForNestedValues(compareText));
  if (isArray(a) && isArray(b)) return compareArrays(a, b, comparatorForNestedValues(compareText));
  const classOfA = typeSortRankOf(bsonTypeOf(a));
  const order = classOfA - typeSortRankOf(bsonTypeOf(b));
  if (order !== 0) return order;
  switch (classOfA) {
    case typeSortRanks.number: {
      const x = plainNumber(a);
      const y = plainNumber(b);
      return x === undefined || y === undefined ? compareDecimals(a, b) : compareNumbers(x, y);
    }
    case typeSortRanks.string:
      return compareText(stringOrSymbolText(a), stringOrSymbolText(b));
    case typeSortRanks.date:
      return (a as BsonDate).ms - (b as BsonDate).ms;
    case typeSortRanks.objectId:
      return compareKeys((a as ObjectId).hex, (b as ObjectId).hex);
    case typeSortRanks.boolean:
      return Number(a) - Number(b);
    case typeSortRanks.binary:
      return compareBinary(a as Binary, b as Binary);
    default:
      return compareByKeys(a, b);
  }
}

/**
 * Compares strings by their UTF-8 bytes. This is code point order, unlike JavaScript's UTF-16
 * order.
 */
export function compareUtf8(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  countCpuWork(length >> 5);
  for (let at = length > BLOCK_LENGTH ? equalBlocksEnd(a, b, length) : 0; at < length; at++) {
    const x = a.charCodeAt(at);
    const y = b.charCodeAt(at);
    if (x === y) continue;
    // Sort a surrogate after every other code unit, because it encodes a code point above U+FFFF.
    const isHighX = (x & 0xf800) === 0xd800;
    const isHighY = (y & 0xf800) === 0xd800;
    return isHighX === isHighY ? x - y : isHighX ? 1 : -1;
  }
  return a.length - b.length;
}

const BLOCK_LENGTH = 1_024;

/**
 * Skips the leading blocks that are equal. V8 tests string equality much faster than a loop does.
 */
function equalBlocksEnd(a: string, b: string, length: number): number {
  let at = 0;
  while (at < length && a.slice(at, at + BLOCK_LENGTH) === b.slice(at, at + BLOCK_LENGTH)) {
    at += BLOCK_LENGTH;
  }
  return at;
}

/** Compares numbers and bigints exactly. NaN sorts before every other number and equals itself. */
function compareNumbers(a: number | bigint, b: number | bigint): number {
  if (a < b) return -1;
  if (a > b) return 1;
  // The numbers are equal, or at least one is NaN.
  return Number(Number.isNaN(b)) - Number(Number.isNaN(a));
}

function plainNumber(value: BsonValue): number | bigint | undefined {
  if (typeof value === "number" || typeof value === "bigint") return value;
  return value instanceof Double ? value.value : undefined;
}

/**
 * Compares numbers of which at least one is a decimal. Identical decimals skip the costly key
 * encoding.
 */
function compareDecimals(a: BsonValue, b: BsonValue): number {
  const isSame = a instanceof Decimal128 && b instanceof Decimal128 && a.bytes.equals(b.bytes);
  return isSame ? 0 : compareByKeys(a, b);
}

function compareByKeys(a: BsonValue, b: BsonValue): number {
  return compareKeys(encodeOrderedKey(a), encodeOrderedKey(b));
}

/** Returns the text of a string or BSON symbol. */
export function stringOrSymbolText(value: BsonValue): string {
  return value instanceof BsonSymbol ? value.text : (value as string);
}

function compareBinary(a: Binary, b: Binary): number {
  countCpuWorkForBytes(Math.min(a.bytes.length, b.bytes.length));
  return a.bytes.length - b.bytes.length || a.subtype - b.subtype || a.bytes.compare(b.bytes);
}

/**
 * Compares documents field by field: first the value's type class, then the name, then the value.
 */
function compareDocuments(a: BsonDocument, b: BsonDocument, compareText: StringComparator): number {
  const others = b.entries();
  for (const field of a) {
    if (++cpuWorkMeter.done > limit.stopAt) return Number.NaN;
    const other = others.next().value;
    if (other === undefined) return 1;
    if (field[0] !== other[0]) return compareFieldTypeAndName(field, other);
    const order = compareValues(field[1], other[1], compareText);
    if (order !== 0) return order;
  }
  return others.next().done === true ? 0 : -1;
}

type Field = readonly [name: string, value: BsonValue];

/**
 * Orders two fields by type class and name. Returns 0 for equal names, so that the values decide.
 */
export function compareFieldTypeAndName(a: Field, b: Field): number {
  if (a[0] === b[0]) return 0;
  return (
    typeSortRankOf(bsonTypeOf(a[1])) - typeSortRankOf(bsonTypeOf(b[1])) || compareUtf8(a[0], b[0])
  );
}

function compareArrays(a: BsonArray, b: BsonArray, compareText: StringComparator): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at++) {
    if (++cpuWorkMeter.done > limit.stopAt) return Number.NaN;
    const order = compareValues(a[at], b[at], compareText);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

export function isDocumentOrArray(value: BsonValue | undefined): value is BsonDocument | BsonArray {
  return isDocument(value) || isArray(value);
}
