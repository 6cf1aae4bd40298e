/**
 * Documents as plain objects, read from where they lie in the bytes.
 *
 *   double, int32            number
 *   int64                    number, or bigint where a number would not be exact
 *   date                     Date
 *   binary                   Buffer; of another subtype than 0 a Binary
 *   objectId, decimal128     the classes of values.ts
 *   regular expression       RegExp, where JavaScript has the same
 *   others                   the classes of bson/types.ts
 */
import { orUndefined } from "../../../base/or-undefined.ts";
import { Elements, int64NumberAt, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { Binary, BsonRegex, bsonTypes } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { Decimal128, ObjectId } from "./values.ts";

/** The document at `at`, which must be valid. */
export function readPlain(bytes: Buffer, at = 0): Record<string, unknown> {
  const fields: Record<string, unknown> = {};
  const elements = new Elements(bytes, at);
  while (elements.next()) {
    const name = nameOf(elements);
    const value = plainValue(elements);
    if (name === "__proto__") addField(fields, name, value);
    else fields[name] = value;
  }
  return fields;
}

const NAMES_KEPT = 512;
const NAME_BYTES_KEPT = 32;

/** Names that were read last. Most documents have the same ones, and making a string takes long. */
const names: string[] = Array.from({ length: NAMES_KEPT }, () => "");

function nameOf(elements: Elements): string {
  const { bytes, nameAt, nameEnd } = elements;
  const length = nameEnd - nameAt;
  if (length === 0 || length > NAME_BYTES_KEPT) return elements.name;
  let sum = length;
  for (let at = nameAt; at < nameEnd; at++) sum = (sum * 31 + (bytes[at] as number)) | 0;
  const place = sum & (NAMES_KEPT - 1);
  const known = names[place] as string;
  if (isAscii(known, { bytes, at: nameAt, length })) return known;
  return (names[place] = elements.name);
}

/** Whether the text is what these bytes say. Never true for others than ASCII. */
function isAscii(
  text: string,
  { bytes, at, length }: { readonly bytes: Buffer; readonly at: number; readonly length: number },
): boolean {
  if (text.length !== length) return false;
  for (let each = 0; each < length; each++) {
    const code = text.charCodeAt(each);
    if (code !== bytes[at + each] || code > 0x7f) return false;
  }
  return true;
}

/** As a field of its own, where assigning would do something else. */
function addField(fields: object, name: string, value: unknown): void {
  Object.defineProperty(fields, name, {
    value,
    enumerable: true,
    configurable: true,
    writable: true,
  });
}

function plainArray(bytes: Buffer, at: number): unknown[] {
  const array: unknown[] = [];
  const elements = new Elements(bytes, at);
  while (elements.next()) array.push(plainValue(elements));
  return array;
}

function plainValue(raw: RawValue): unknown {
  const { bytes, type, at, end } = raw;
  switch (type) {
    case bsonTypes.double:
      return bytes.readDoubleLE(at);
    case bsonTypes.document:
      return readPlain(bytes, at);
    case bsonTypes.array:
      return plainArray(bytes, at);
    case bsonTypes.date:
      return new Date(int64NumberAt(bytes, at));
    case bsonTypes.int64: {
      const value = int64NumberAt(bytes, at);
      return Number.isSafeInteger(value) ? value : bytes.readBigInt64LE(at);
    }
    case bsonTypes.objectId:
      return new ObjectId(bytes.toString("hex", at, end));
    case bsonTypes.decimal128:
      return new Decimal128(bytes.subarray(at, end));
    default:
      return plainRare(readValue(raw));
  }
}

function plainRare(value: BsonValue): unknown {
  if (value instanceof Binary && value.subtype === 0) return value.bytes;
  return value instanceof BsonRegex ? plainRegex(value) : value;
}

/** Options that mean the same in a RegExp. */
const sharedOptions = /^[imsu]*$/;

function plainRegex(regex: BsonRegex): RegExp | BsonRegex {
  const { pattern, options } = regex;
  if (!sharedOptions.test(options)) return regex;
  return orUndefined(() => new RegExp(pattern, options)) ?? regex;
}
