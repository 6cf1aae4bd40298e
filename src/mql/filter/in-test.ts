/**
 * Implements $in with sets, so that testing against thousands of values is as fast as testing
 * against three.
 */
import { partitionPoint } from "../../base/partition-point.ts";
import { countCpuWorkForBytes, countCpuWork } from "../../base/work-meter.ts";
import { isDocumentOrArray, stringOrSymbolText } from "../../bson/compare.ts";
import { encodeOrderedKey, orderedKeyOfRaw } from "../../bson/ordered-key.ts";
import { endOfValue, int32At, int64NumberAt } from "../../bson/read.ts";
import { bsonTypes, isNumeric, ObjectId, bsonTypeOf } from "../../bson/types.ts";
import type { BsonArray, BsonValue } from "../../bson/types.ts";
import { FOLD_CHUNK_CHARACTERS } from "../collation-chunks.ts";
import type { Collation } from "../collation.ts";
import { comparePausablyIfLarge } from "../compare-large.ts";
import { isLargeRawValue, isLargeValue } from "../large-values.ts";
import { shouldYieldToEventLoop, createInterruptibleLazy } from "../pauses.ts";
import { mergeSortInSteps } from "../sorted-runs.ts";
import type { Pausable } from "../steps.ts";
import { toExactDouble } from "./compare-test.ts";
import { rawValueComparator, isStringType, MISSING_TYPE, textAt } from "./value-test.ts";
import type { ValueTest } from "./value-test.ts";

/** The CPU cost, in `cpuWorkMeter` units, of adding a value to a large set. */
const VALUE_WORK = 4;

/**
 * Returns a test for equality with any of `values`, where null also matches a missing field. The
 * set for each type is built on first use, because most filters need only one set, and filters that
 * are only validated need none.
 */
export function compileMembershipTest(values: BsonArray, collation?: Collation): ValueTest {
  const numbers = createInterruptibleLazy(() => numbersOf(values));
  const sortedTexts = createInterruptibleLazy(() => sortedBy(values.filter(isText), collation));
  const sortedNested = createInterruptibleLazy(() =>
    sortedBy(values.filter(isDocumentOrArray), collation),
  );
  const texts = createInterruptibleLazy(() => {
    return collation ? collatedTest(values, sortedTexts, collation) : textsTest(values);
  });
  const objectIds = createInterruptibleLazy(() => objectIdsTest(values));
  const others = createInterruptibleLazy(() => othersTest(values, sortedNested, collation));
  const hasNumber = (number: number): boolean => numbers().has(number);
  const hasNull = values.includes(null);
  return (bytes, type, at) => {
    if (type === bsonTypes.int32) return hasNumber(int32At(bytes, at));
    if (type === bsonTypes.double) return hasNumber(bytes.readDoubleLE(at));
    if (isStringType(type)) return texts()(bytes, type, at);
    if (type === bsonTypes.objectId) return objectIds()(bytes, type, at);
    if (type === MISSING_TYPE || type === bsonTypes.null) return hasNull;
    if (type === bsonTypes.int64) {
      const number = int64NumberAt(bytes, at);
      if (Number.isSafeInteger(number)) return hasNumber(number);
    }
    return others()(bytes, type, at);
  };
}

type Sorted = () => BsonArray;

function sortedBy(values: BsonArray, collation: Collation | undefined): Pausable<BsonArray> {
  return mergeSortInSteps(values, (a, b) => comparePausablyIfLarge(a, b, collation?.compareText));
}

/** Collects the keys of the values, skipping values for which `keyOf` returns undefined. */
function* setOf<T>(
  values: BsonArray,
  keyOf: (value: BsonValue) => T | undefined,
): Pausable<Set<T>> {
  const keys = new Set<T>();
  for (let at = 0; at < values.length; at++) {
    const key = keyOf(values[at] as BsonValue);
    if (key !== undefined) keys.add(key);
    if (typeof key === "string") countCpuWorkForBytes(key.length);
    countCpuWork(VALUE_WORK);
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return keys;
}

function* objectIdsTest(values: BsonArray): Pausable<ValueTest> {
  const ids = yield* setOf(values, (value) => (value instanceof ObjectId ? value.hex : undefined));
  return (bytes, type, at) => ids.has(bytes.toString("hex", at, endOfValue(bytes, type, at)));
}

/**
 * Collects the numeric values in a Set, which treats NaN as equal to itself and -0 as equal to 0,
 * as MongoDB does.
 */
function numbersOf(values: BsonArray): Pausable<ReadonlySet<number>> {
  return setOf(values, (value) => (isNumeric(value) ? toExactDouble(value) : undefined));
}

function isText(value: BsonValue): boolean {
  return isStringType(bsonTypeOf(value));
}

function* textsTest(values: BsonArray): Pausable<ValueTest> {
  if (!values.some(isText)) return () => false;
  // The keys have one character per UTF-8 byte, which is faster than decoding the stored strings.
  const texts = yield* setOf(values, (value) => {
    return isText(value) ? bytesOfText(stringOrSymbolText(value)) : undefined;
  });
  return (bytes, _type, at) => {
    return texts.has(bytes.toString("latin1", at + 4, at + 3 + int32At(bytes, at)));
  };
}

/**
 * Builds the string test under a collation. Long strings use a binary search, because comparing
 * them is much faster than folding them.
 */
function* collatedTest(
  values: BsonArray,
  sorted: Sorted,
  collation: Collation,
): Pausable<ValueTest> {
  const { compareText } = collation;
  const wanted = values.filter(isText);
  if (wanted.length === 0) return () => false;
  const hasLong = wanted.some((each) => stringOrSymbolText(each).length > FOLD_CHUNK_CHARACTERS);
  const fold = (each: BsonValue): string => collation.foldText(stringOrSymbolText(each));
  const folded = hasLong ? undefined : yield* setOf(wanted, fold);
  return (bytes, _type, at) => {
    const isShort = int32At(bytes, at) <= FOLD_CHUNK_CHARACTERS;
    if (folded && isShort) return folded.has(fold(textAt(bytes, at)));
    // Sorting comes first because it can yield to the event loop, and the string would otherwise be
    // decoded again after each interruption.
    const list = sorted();
    const text = textAt(bytes, at);
    return hasEqual(list, (each) => compareText(text, stringOrSymbolText(each)));
  };
}

const beyondAscii = /[\u0080-\uffff]/;

function bytesOfText(text: string): string {
  return beyondAscii.test(text) ? Buffer.from(text, "utf8").toString("latin1") : text;
}

function* othersTest(
  values: BsonArray,
  sorted: Sorted,
  collation?: Collation,
): Pausable<ValueTest> {
  const compareText = collation?.compareText;
  let hasNested = false;
  let hasAllKeys = collation === undefined;
  const keys = yield* setOf(values, (value) => {
    if (value === null || isText(value) || value instanceof ObjectId) return undefined;
    if (!isDocumentOrArray(value)) return encodeOrderedKey(value);
    hasNested = true;
    hasAllKeys &&= !isLargeValue(value);
    return hasAllKeys ? encodeOrderedKey(value) : undefined;
  });
  if (keys.size === 0 && !hasNested) return () => false;
  return (bytes, type, at) => {
    const raw = { bytes, type, at, end: endOfValue(bytes, type, at) };
    const isScalar = type !== bsonTypes.document && type !== bsonTypes.array;
    if (isScalar || (hasAllKeys && !isLargeRawValue(raw))) return keys.has(orderedKeyOfRaw(raw));
    // Use a binary search instead of a key lookup, because building a key reads the whole value,
    // while a comparison ends at the first difference.
    return hasEqual(sorted(), rawValueComparator(raw, compareText));
  };
}

/** Runs a binary search. `compare` compares the sought value with an element of the list. */
function hasEqual<T>(sorted: readonly T[], compare: (each: T) => number): boolean {
  let isFound = false;
  partitionPoint(sorted, (each) => {
    const order = compare(each);
    isFound ||= order === 0;
    return order > 0;
  });
  return isFound;
}
