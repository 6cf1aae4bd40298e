/**
 * Compares a value in BSON with a decoded one. Arrays and documents are not decoded, and the first
 * difference ends the comparison, so a small operand is cheap however large the stored value is.
 */
import { countCpuWork } from "../base/work-meter.ts";
import { compareUtf8, compareValues, comparatorForNestedValues } from "./compare.ts";
import type { StringComparator } from "./compare.ts";
import { typeSortRankOf } from "./ordered-key.ts";
import { ElementCursor, readValue } from "./read.ts";
import type { RawValue } from "./read.ts";
import { bsonTypes, bsonTypeOf } from "./types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "./types.ts";

/** The longest string that is compared byte by byte. For longer strings, decoding is faster. */
const SHORT_TEXT = 64;

/**
 * Compares like compareValues(), except that every occurrence of a duplicate field name is
 * compared.
 */
export function compareRawToValue(
  raw: RawValue,
  value: BsonValue,
  compareText?: StringComparator,
): number {
  return compareClasses(raw, value) || compareInClass(raw, value, compareText);
}

function compareClasses({ type }: RawValue, value: BsonValue): number {
  const other = bsonTypeOf(value);
  return type === other ? 0 : typeSortRankOf(type) - typeSortRankOf(other);
}

function compareInClass(raw: RawValue, value: BsonValue, compareText?: StringComparator): number {
  const { bytes, type, at, end } = raw;
  if (type === bsonTypes.array || type === bsonTypes.document) {
    const inParts = compareText && comparatorForNestedValues(compareText);
    if (type === bsonTypes.array) return compareElements(raw, value as BsonArray, inParts);
    return compareFields(raw, value as BsonDocument, inParts);
  }
  const isSameLength = typeof value === "string" && value.length === end - at - 5;
  if (isSameLength && hasShortAscii(bytes, at + 4, value)) return 0;
  return compareValues(readValue(raw), value, compareText);
}

function compareElements(raw: RawValue, array: BsonArray, compareText?: StringComparator): number {
  const elements = new ElementCursor(raw.bytes, raw.at);
  for (let at = 0; at < array.length; at++) {
    countCpuWork(1);
    if (!elements.next()) return -1;
    const order = compareRawToValue(elements, array[at] as BsonValue, compareText);
    if (order !== 0) return order;
  }
  return Number(elements.next());
}

function compareFields(
  raw: RawValue,
  document: BsonDocument,
  compareText?: StringComparator,
): number {
  const elements = new ElementCursor(raw.bytes, raw.at);
  for (const [name, value] of document) {
    countCpuWork(1);
    if (!elements.next()) return -1;
    const order =
      compareClasses(elements, value) ||
      compareName(elements, name) ||
      compareInClass(elements, value, compareText);
    if (order !== 0) return order;
  }
  return Number(elements.next());
}

function compareName(element: ElementCursor, name: string): number {
  const { bytes, nameAt, nameEnd } = element;
  const isSame = nameEnd - nameAt === name.length && hasShortAscii(bytes, nameAt, name);
  return isSame ? 0 : compareUtf8(element.name, name);
}

function hasShortAscii(bytes: Buffer, start: number, text: string): boolean {
  if (text.length > SHORT_TEXT) return false;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code > 0x7f || code !== bytes[start + at]) return false;
  }
  return true;
}
