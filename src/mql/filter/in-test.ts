/** $in: sets of the wanted values, so that a list of thousands costs as much as one of three. */
import { partitionPoint } from "../../base/partition-point.ts";
import { compareValues, isNested } from "../../bson/compare.ts";
import { orderedKey, orderedKeyOf } from "../../bson/ordered-key.ts";
import { endOfValue, int32At, int64NumberAt } from "../../bson/read.ts";
import { bsonTypes, isNumeric, ObjectId, typeOf } from "../../bson/types.ts";
import type { BsonArray, BsonSymbol, BsonValue } from "../../bson/types.ts";
import { PIECE_LENGTH } from "../collation-pieces.ts";
import type { Collation } from "../collation.ts";
import { isLargeRaw, isLargeValue } from "../large-values.ts";
import { exactNumber } from "./compare-test.ts";
import { comparerOf, isString, MISSING, textAt } from "./value-test.ts";
import type { ValueTest } from "./value-test.ts";

/**
 * Whether a value is equal to one of these; null is equal to missing. Each set is made when the
 * first value of its kind is met: most filters need one, and those that are only checked none.
 */
export function inTest(values: BsonArray, collation?: Collation): ValueTest {
  let numbers: ReadonlySet<number> | undefined;
  let texts: ValueTest | undefined;
  let objectIds: ValueTest | undefined;
  let others: ValueTest | undefined;
  const hasNumber = (number: number): boolean => (numbers ??= numbersOf(values)).has(number);
  const hasNull = values.includes(null);
  return (bytes, type, at) => {
    if (type === bsonTypes.int32) return hasNumber(int32At(bytes, at));
    if (type === bsonTypes.double) return hasNumber(bytes.readDoubleLE(at));
    if (isString(type)) return (texts ??= textsTest(values, collation))(bytes, type, at);
    if (type === bsonTypes.objectId) return (objectIds ??= objectIdsTest(values))(bytes, type, at);
    if (type === MISSING || type === bsonTypes.null) return hasNull;
    if (type === bsonTypes.int64) {
      const number = int64NumberAt(bytes, at);
      if (Number.isSafeInteger(number)) return hasNumber(number);
    }
    return (others ??= othersTest(values, collation))(bytes, type, at);
  };
}

function objectIdsTest(values: BsonArray): ValueTest {
  const ids = new Set<string>();
  for (const value of values) if (value instanceof ObjectId) ids.add(value.hex);
  return (bytes, type, at) => ids.has(bytes.toString("hex", at, endOfValue(bytes, type, at)));
}

/** A Set takes NaN for equal to itself and -0 for 0, as MongoDB does. */
function numbersOf(values: BsonArray): ReadonlySet<number> {
  const numbers = new Set<number>();
  for (const value of values) {
    const number = isNumeric(value) ? exactNumber(value) : undefined;
    if (number !== undefined) numbers.add(number);
  }
  return numbers;
}

function isText(value: BsonValue): value is string | BsonSymbol {
  return isString(typeOf(value));
}

function textOf(value: string | BsonSymbol): string {
  return typeof value === "string" ? value : value.text;
}

function textsTest(values: BsonArray, collation: Collation | undefined): ValueTest {
  const wanted = values.filter(isText).map(textOf);
  if (wanted.length === 0) return () => false;
  if (collation !== undefined) return collatedTest(wanted, collation);
  // One character for each byte: faster than decoding.
  const texts = new Set(wanted.map(bytesOfText));
  return (bytes, _type, at) => {
    return texts.has(bytes.toString("latin1", at + 4, at + 3 + int32At(bytes, at)));
  };
}

/** Long texts are compared, which is much faster than folding them. */
function collatedTest(wanted: readonly string[], collation: Collation): ValueTest {
  const { compareText } = collation;
  const hasLong = wanted.some((text) => text.length > PIECE_LENGTH);
  const folded = hasLong ? undefined : new Set(wanted.map((text) => collation.foldText(text)));
  let sorted: readonly string[] | undefined;
  return (bytes, _type, at) => {
    const text = textAt(bytes, at);
    if (folded && text.length <= PIECE_LENGTH) return folded.has(collation.foldText(text));
    return hasEqual((sorted ??= wanted.toSorted(compareText)), (each) => compareText(text, each));
  };
}

const beyondAscii = /[\u0080-\uffff]/;

function bytesOfText(text: string): string {
  return beyondAscii.test(text) ? Buffer.from(text, "utf8").toString("latin1") : text;
}

function othersTest(values: BsonArray, collation: Collation | undefined): ValueTest {
  const others = values.filter((value) => {
    return value !== null && !isText(value) && !(value instanceof ObjectId);
  });
  if (others.length === 0) return () => false;
  const compareText = collation?.compareText;
  const small = others.filter((value) => !isLargeValue(value));
  const keys = new Set(small.map(orderedKey));
  const hasAllKeys = collation === undefined && small.length === others.length;
  let nested: BsonArray | undefined;
  return (bytes, type, at) => {
    const raw = { bytes, type, at, end: endOfValue(bytes, type, at) };
    const isScalar = type !== bsonTypes.document && type !== bsonTypes.array;
    if (isScalar || (hasAllKeys && !isLargeRaw(raw))) return keys.has(orderedKeyOf(raw));
    // A key needs the whole value, while a comparison ends at the first difference.
    nested ??= others.filter(isNested).toSorted((a, b) => compareValues(a, b, compareText));
    return hasEqual(nested, comparerOf(raw, compareText));
  };
}

/** A binary search; `compare` compares the sought value with one of the list. */
function hasEqual<T>(sorted: readonly T[], compare: (each: T) => number): boolean {
  let isFound = false;
  partitionPoint(sorted, (each) => {
    const order = compare(each);
    isFound ||= order === 0;
    return order > 0;
  });
  return isFound;
}
