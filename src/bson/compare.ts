/**
 * MongoDB's order of values, without making keys of them. It is that of ordered-key.ts, except that
 * strings may be compared by a collation.
 */
import { compareKeys } from "../base/key.ts";
import { countWork } from "../base/work-meter.ts";
import { classOfType, orderedKey, typeClasses } from "./ordered-key.ts";
import { BsonSymbol, Double, isArray, isDocument, typeOf } from "./types.ts";
import type { Binary, BsonArray, BsonDate, BsonDocument, BsonValue, ObjectId } from "./types.ts";

/** Compares strings: negative, 0 or positive. */
export type CompareText = (a: string, b: string) => number;

/** Negative, 0 or positive, as `a` is before, equal to or after `b`. A missing value is null. */
export function compareValues(
  a: BsonValue | undefined,
  b: BsonValue | undefined,
  compareText: CompareText = compareUtf8,
): number {
  if (typeof a === "string" && typeof b === "string") return compareText(a, b);
  if (typeof a === "number" && typeof b === "number") return compareNumbers(a, b);
  return compareAny(a ?? null, b ?? null, compareText);
}

/** Whether the values are the same to MongoDB: 5 and 5.0 are, {a, b} and {b, a} are not. */
export function areEqual(
  a: BsonValue | undefined,
  b: BsonValue | undefined,
  compareText?: CompareText,
): boolean {
  return compareValues(a, b, compareText) === 0;
}

function compareAny(a: BsonValue, b: BsonValue, compareText: CompareText): number {
  const classOfA = classOfType(typeOf(a));
  const order = classOfA - classOfType(typeOf(b));
  if (order !== 0) return order;
  switch (classOfA) {
    case typeClasses.number: {
      const [x, y] = [plainNumber(a), plainNumber(b)];
      return x === undefined || y === undefined ? compareByKeys(a, b) : compareNumbers(x, y);
    }
    case typeClasses.string:
      return compareText(textOf(a), textOf(b));
    case typeClasses.document:
      return compareDocuments(a as BsonDocument, b as BsonDocument, compareText);
    case typeClasses.array:
      return compareArrays(a as BsonArray, b as BsonArray, compareText);
    case typeClasses.date:
      return (a as BsonDate).ms - (b as BsonDate).ms;
    case typeClasses.objectId:
      return compareKeys((a as ObjectId).hex, (b as ObjectId).hex);
    case typeClasses.boolean:
      return Number(a) - Number(b);
    case typeClasses.binary:
      return compareBinary(a as Binary, b as Binary);
    default:
      return compareByKeys(a, b);
  }
}

/** By the bytes of UTF-8, which is the order of code points and not that of JavaScript. */
export function compareUtf8(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  countWork(length >> 4);
  for (let at = 0; at < length; at++) {
    const [x, y] = [a.charCodeAt(at), b.charCodeAt(at)];
    if (x === y) continue;
    // Surrogates stand for code points above all others.
    const [isHighX, isHighY] = [(x & 0xf800) === 0xd800, (y & 0xf800) === 0xd800];
    return isHighX === isHighY ? x - y : isHighX ? 1 : -1;
  }
  return a.length - b.length;
}

/** JavaScript compares its two number types exactly. NaN is below all and equal to itself. */
function compareNumbers(a: number | bigint, b: number | bigint): number {
  if (a < b) return -1;
  if (a > b) return 1;
  // Equal, or one of them is NaN.
  return Number(Number.isNaN(b)) - Number(Number.isNaN(a));
}

function plainNumber(value: BsonValue): number | bigint | undefined {
  if (typeof value === "number" || typeof value === "bigint") return value;
  return value instanceof Double ? value.value : undefined;
}

function compareByKeys(a: BsonValue, b: BsonValue): number {
  return compareKeys(orderedKey(a), orderedKey(b));
}

function textOf(value: BsonValue): string {
  return value instanceof BsonSymbol ? value.text : (value as string);
}

function compareBinary(a: Binary, b: Binary): number {
  return a.bytes.length - b.bytes.length || a.subtype - b.subtype || a.bytes.compare(b.bytes);
}

/** Field by field, in their order: the class of the value, the name, the value. */
function compareDocuments(a: BsonDocument, b: BsonDocument, compareText: CompareText): number {
  const others = b.entries();
  for (const [name, value] of a) {
    countWork(2);
    const step = others.next();
    if (step.done === true) return 1;
    const [otherName, other] = step.value;
    const order =
      classOfType(typeOf(value)) - classOfType(typeOf(other)) ||
      compareUtf8(name, otherName) ||
      compareValues(value, other, compareText);
    if (order !== 0) return order;
  }
  return others.next().done === true ? 0 : -1;
}

function compareArrays(a: BsonArray, b: BsonArray, compareText: CompareText): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at++) {
    countWork(1);
    const order = compareValues(a[at], b[at], compareText);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

/** Whether it is a document or an array. */
export function isNested(value: BsonValue | undefined): value is BsonDocument | BsonArray {
  return isDocument(value) || isArray(value);
}
