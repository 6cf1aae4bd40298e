/**
 * Encodes BSON values as keys whose byte order is MongoDB's sort order. Indexes, sorting, grouping
 * and distinct all use this encoding, so their results agree.
 *
 * A key is one byte for the type class, followed by:
 *
 *   04 undefined, 05 null, 7f maxKey, 02 minKey   nothing
 *   10 numbers      the largest double that is not above the value, as 8 sortable bytes; then 00,
 *                   or, if the value is above that double, 01 and its decimal digits
 *   15 strings      UTF-8, escaped and terminated as by encodeKeyBytes()
 *   20 documents    for each field the class of its value, its name, the rest of the value; 00
 *   25 arrays       for each element its key; 00
 *   30 binary       length u32, subtype, bytes
 *   35 ObjectId     12 bytes
 *   40 booleans     00 or 01
 *   45 dates        8 sortable bytes
 *   47 timestamps   seconds u32, increment u32
 *   50 regex · 55 DBPointer · 60 code · 65 code with scope
 *
 * No key is a prefix of another, so keys can be concatenated, and toDescendingKey() reverses their
 * order. Equal values, such as 5, 5.0 and Decimal 5.00, have equal keys.
 */
import type { Key } from "../base/key.ts";
import {
  encodeKeyBytes,
  keyFromBytes,
  encodeKeyText,
  encodeKeyU32,
  encodeKeyU8,
  readKeyU32,
} from "../base/key.ts";
import { countCpuWorkForBytes, countCpuWork } from "../base/work-meter.ts";
import { unpackDecimal128 } from "./decimal.ts";
import type { FiniteDecimal } from "./decimal.ts";
import { readValue } from "./read.ts";
import type { RawValue } from "./read.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  bsonTypes,
  Code,
  Decimal128,
  Double,
  isArray,
  isDocument,
  ObjectId,
  BsonSingleton,
  Timestamp,
} from "./types.ts";
import type { BsonArray, BsonDocument, BsonValue, DbPointer } from "./types.ts";

/**
 * The type classes in sort order. Types in the same class, such as all numbers, compare by value.
 */
export const typeSortRanks = {
  minKey: 0x02,
  undefined: 0x04,
  null: 0x05,
  number: 0x10,
  string: 0x15,
  document: 0x20,
  array: 0x25,
  binary: 0x30,
  objectId: 0x35,
  boolean: 0x40,
  date: 0x45,
  timestamp: 0x47,
  regex: 0x50,
  dbPointer: 0x55,
  code: 0x60,
  codeWithScope: 0x65,
  maxKey: 0x7f,
} as const;

const classesByType: ReadonlyMap<number, number> = new Map([
  [bsonTypes.minKey, typeSortRanks.minKey],
  [bsonTypes.undefined, typeSortRanks.undefined],
  [bsonTypes.null, typeSortRanks.null],
  [bsonTypes.int32, typeSortRanks.number],
  [bsonTypes.int64, typeSortRanks.number],
  [bsonTypes.double, typeSortRanks.number],
  [bsonTypes.decimal128, typeSortRanks.number],
  [bsonTypes.string, typeSortRanks.string],
  [bsonTypes.symbol, typeSortRanks.string],
  [bsonTypes.document, typeSortRanks.document],
  [bsonTypes.array, typeSortRanks.array],
  [bsonTypes.binary, typeSortRanks.binary],
  [bsonTypes.objectId, typeSortRanks.objectId],
  [bsonTypes.boolean, typeSortRanks.boolean],
  [bsonTypes.date, typeSortRanks.date],
  [bsonTypes.timestamp, typeSortRanks.timestamp],
  [bsonTypes.regex, typeSortRanks.regex],
  [bsonTypes.dbPointer, typeSortRanks.dbPointer],
  [bsonTypes.code, typeSortRanks.code],
  [bsonTypes.codeWithScope, typeSortRanks.codeWithScope],
  [bsonTypes.maxKey, typeSortRanks.maxKey],
]);

/** Returns the class of a BSON type. A range filter matches only values in its operand's class. */
export function typeSortRankOf(type: number): number {
  return classesByType.get(type) ?? typeSortRanks.undefined;
}

const numberStart = encodeKeyU8(typeSortRanks.number);
const stringStart = encodeKeyU8(typeSortRanks.string);
const objectIdStart = encodeKeyU8(typeSortRanks.objectId);
/** A scratch buffer for building the key of an ObjectId. */
const idBytes = Buffer.alloc(13, typeSortRanks.objectId);
const arrayStart = encodeKeyU8(typeSortRanks.array);
const documentStart = encodeKeyU8(typeSortRanks.document);
const exact = encodeKeyU8(0);
const above = encodeKeyU8(1);
const end = encodeKeyU8(0);

/** The key of a missing value, which sorts like null. */
export const missingValueKey: Key = encodeKeyU8(typeSortRanks.null);

/** Returns the sort key of a BSON-encoded value, without decoding the common types. */
export function orderedKeyOfRaw(raw: RawValue): Key {
  const { bytes, type, at } = raw;
  switch (type) {
    case bsonTypes.string:
      return stringStart + encodeKeyBytes(bytes.toString("latin1", at + 4, raw.end - 1));
    case bsonTypes.int32:
      return numberStart + doubleKey(bytes.readInt32LE(at)) + exact;
    case bsonTypes.double:
      return numberStart + doubleKey(bytes.readDoubleLE(at)) + exact;
    case bsonTypes.objectId:
      return objectIdStart + bytes.toString("latin1", at, raw.end);
    default:
      return encodeOrderedKey(readValue(raw));
  }
}

/** Returns the sort key of a decoded value. */
export function encodeOrderedKey(value: BsonValue): Key {
  switch (typeof value) {
    case "number":
      return numberStart + doubleKey(value) + exact;
    case "string":
      countCpuWorkForBytes(value.length);
      return stringStart + encodeKeyText(value);
    case "boolean":
      return encodeKeyU8(typeSortRanks.boolean) + encodeKeyU8(value ? 1 : 0);
    case "bigint":
      return numberStart + int64Key(value);
    default:
      return value === null ? missingValueKey : objectKey(value);
  }
}

function objectKey(value: Exclude<BsonValue, null | number | string | boolean | bigint>): Key {
  if (isDocument(value)) return documentStart + documentKey(value);
  if (isArray(value)) return arrayStart + arrayKey(value);
  if (value instanceof ObjectId) {
    idBytes.write(value.hex, 1, "hex");
    return idBytes.toString("latin1");
  }
  if (value instanceof BsonDate) return encodeKeyU8(typeSortRanks.date) + dateKey(value.ms);
  if (value instanceof Double) return numberStart + doubleKey(value.value) + exact;
  if (value instanceof Decimal128) return numberStart + decimalKey(value);
  if (value instanceof BsonSymbol) return stringStart + encodeKeyText(value.text);
  if (value instanceof BsonSingleton) return encodeKeyU8(typeSortRanks[value.name]);
  return rareKey(value);
}

function rareKey(value: Binary | Timestamp | BsonRegex | Code | DbPointer): Key {
  if (value instanceof Binary) {
    const { subtype, bytes } = value;
    const start =
      encodeKeyU8(typeSortRanks.binary) + encodeKeyU32(bytes.length) + encodeKeyU8(subtype);
    return start + keyFromBytes(bytes);
  }
  if (value instanceof Timestamp) {
    return (
      encodeKeyU8(typeSortRanks.timestamp) +
      encodeKeyU32(value.seconds) +
      encodeKeyU32(value.increment)
    );
  }
  if (value instanceof BsonRegex) {
    return (
      encodeKeyU8(typeSortRanks.regex) + encodeKeyText(value.pattern) + encodeKeyText(value.options)
    );
  }
  if (value instanceof Code) {
    const { code, scope } = value;
    if (scope === undefined) return encodeKeyU8(typeSortRanks.code) + encodeKeyText(code);
    return encodeKeyU8(typeSortRanks.codeWithScope) + encodeKeyText(code) + documentKey(scope);
  }
  const { collection, id } = value;
  return encodeKeyU8(typeSortRanks.dbPointer) + encodeKeyText(collection) + encodeOrderedKey(id);
}

function documentKey(document: BsonDocument): Key {
  countCpuWork(8 * document.size);
  let key = "";
  for (const [name, value] of document) key += orderedKeyOfField(name, encodeOrderedKey(value));
  return key + end;
}

/** Builds one field's part of a document key from the field's name and the key of its value. */
export function orderedKeyOfField(name: string, valueKey: Key): Key {
  return valueKey.slice(0, 1) + encodeKeyText(name) + valueKey.slice(1);
}

/** Builds the key of an array or document from the keys of its elements or fields. */
export function orderedKeyOfContainer(value: BsonArray | BsonDocument, parts: readonly Key[]): Key {
  return [isArray(value) ? arrayStart : documentStart, ...parts, end].join("");
}

function arrayKey(array: BsonArray): Key {
  countCpuWork(4 * array.length);
  let key = "";
  for (const value of array) key += encodeOrderedKey(value);
  return key + end;
}

const scratch = new DataView(new ArrayBuffer(8));

/** Encodes a double as 8 sortable bytes. NaN sorts first, and -0 equals 0. */
function doubleKey(value: number): Key {
  if (Number.isNaN(value)) return "\0\0\0\0\0\0\0\0";
  scratch.setFloat64(0, value === 0 ? 0 : value);
  const high = scratch.getInt32(0);
  const low = scratch.getUint32(4);
  if (high < 0) return encodeKeyU32(~high >>> 0) + encodeKeyU32(~low >>> 0);
  return encodeKeyU32(high | 0x80000000) + encodeKeyU32(low);
}

/** Returns the time in Unix ms of the date whose key starts `key`. */
export function timeOfDateKey(key: Key): number {
  return ((readKeyU32(key, 1) ^ 0x80000000) | 0) * 2 ** 32 + readKeyU32(key, 5);
}

function dateKey(ms: number): Key {
  // Encode the time as an int64. A date beyond 2^53 ms was already rounded when it was decoded to a
  // number.
  scratch.setBigInt64(0, BigInt(ms));
  return (
    encodeKeyU32((scratch.getUint32(0) ^ 0x80000000) >>> 0) + encodeKeyU32(scratch.getUint32(4))
  );
}

function int64Key(value: bigint): Key {
  const nearest = Number(value);
  if (BigInt(nearest) === value) return doubleKey(nearest) + exact;
  const isNegative = value < 0n;
  const coefficient = isNegative ? -value : value;
  const floor = BigInt(nearest) > value ? nextBelow(nearest) : nearest;
  return doubleKey(floor) + above + digitsKey({ isNegative, coefficient, exponent: 0 });
}

const DECIMAL_WORK = 40;

function decimalKey(value: Decimal128): Key {
  countCpuWork(DECIMAL_WORK);
  const decimal = unpackDecimal128(value);
  if (decimal.kind === "nan") return doubleKey(Number.NaN) + exact;
  if (decimal.kind === "infinity") {
    const infinity = Number.POSITIVE_INFINITY;
    return doubleKey(decimal.isNegative ? -infinity : infinity) + exact;
  }
  if (decimal.coefficient === 0n) return doubleKey(0) + exact;
  const text = `${decimal.isNegative ? "-" : ""}${decimal.coefficient}e${decimal.exponent}`;
  const nearest = Number(text);
  const order = compareToDouble(decimal, nearest);
  if (order === 0) return doubleKey(nearest) + exact;
  return doubleKey(order > 0 ? nearest : nextBelow(nearest)) + above + digitsKey(decimal);
}

/**
 * Encodes decimal digits to order values that lie between the same two doubles. The layout is the
 * biased power of ten above the first digit (u16), then one byte per digit.
 */
function digitsKey({
  isNegative,
  coefficient,
  exponent,
}: Pick<FiniteDecimal, "isNegative" | "coefficient" | "exponent">): Key {
  const all = String(coefficient);
  const power = exponent + all.length + 0x4000;
  let key = encodeKeyU8(power >> 8) + encodeKeyU8(power & 0xff);
  for (const digit of all.replace(/0+$/, "")) key += encodeKeyU8(Number(digit) + 1);
  key += end;
  return isNegative ? toDescendingKey(key) : key;
}

/** Compares a decimal with a double exactly. The result is positive if the decimal is larger. */
function compareToDouble(
  { isNegative, coefficient, exponent }: FiniteDecimal,
  double: number,
): number {
  if (!Number.isFinite(double)) return double > 0 ? -1 : 1;
  let left = isNegative ? -coefficient : coefficient;
  let right = 0n;
  const { mantissa, power } = partsOf(double);
  right = mantissa;
  // Scale left * 10^exponent and right * 2^power so that both are integers.
  if (exponent > 0) left *= 10n ** BigInt(exponent);
  else right *= 10n ** BigInt(-exponent);
  if (power > 0) right <<= BigInt(power);
  else left <<= BigInt(-power);
  return left === right ? 0 : left > right ? 1 : -1;
}

function partsOf(double: number): { readonly mantissa: bigint; readonly power: number } {
  scratch.setFloat64(0, double);
  const bits = scratch.getBigUint64(0);
  const biased = Number((bits >> 52n) & 0x7ffn);
  const fraction = bits & 0xfffffffffffffn;
  const magnitude = biased === 0 ? fraction : fraction | 0x10000000000000n;
  const mantissa = bits >> 63n === 1n ? -magnitude : magnitude;
  return { mantissa, power: (biased === 0 ? 1 : biased) - 1075 };
}

/** Returns the largest double that is less than the argument. */
function nextBelow(double: number): number {
  if (double === 0) return -Number.MIN_VALUE;
  if (double === Number.NEGATIVE_INFINITY) return double;
  scratch.setFloat64(0, double);
  const bits = scratch.getBigInt64(0);
  scratch.setBigInt64(0, double > 0 ? bits - 1n : bits + 1n);
  return scratch.getFloat64(0);
}

/** Inverts every byte so that keys sort in reverse, for the descending fields of an index. */
export function toDescendingKey(key: Key): Key {
  countCpuWork(key.length >> 5);
  const bytes = Buffer.from(key, "latin1");
  for (let at = 0; at < bytes.length; at++) bytes[at] = 0xff - (bytes[at] as number);
  return bytes.toString("latin1");
}
