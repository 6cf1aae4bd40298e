/**
 * Decodes BSON directly into plain JavaScript objects:
 *
 *   double, int32            number
 *   int64                    number, or bigint if a number would lose precision
 *   date                     Date
 *   binary                   Buffer, or Binary if the subtype is not 0
 *   objectId, decimal128     the classes of values.ts
 *   regular expression       RegExp, if JavaScript supports the pattern and its options
 *   others                   the classes of bson/types.ts
 */
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { ElementCursor, int64NumberAt, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { Binary, BsonRegex, bsonTypes } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { Decimal128, ObjectId } from "./values.ts";

/** Decodes the document at offset `at`, which must be valid BSON. */
export function decodeBsonToPlainObject(bytes: Buffer, at = 0): Record<string, unknown> {
  const fields: Record<string, unknown> = {};
  const elements = new ElementCursor(bytes, at);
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

/**
 * A cache of recent field names. Most documents repeat the same names, and creating strings is
 * slow.
 */
const names: string[] = Array.from({ length: NAMES_KEPT }, () => "");

function nameOf(elements: ElementCursor): string {
  const { bytes, nameAt, nameEnd } = elements;
  const length = nameEnd - nameAt;
  if (length === 0 || length > NAME_BYTES_KEPT) return elements.name;
  let sum = length;
  for (let at = nameAt; at < nameEnd; at++) sum = (sum * 31 + (bytes[at] as number)) | 0;
  const cacheSlot = sum & (NAMES_KEPT - 1);
  const known = names[cacheSlot] as string;
  if (equalsAscii(known, { bytes, at: nameAt, length })) return known;
  return (names[cacheSlot] = elements.name);
}

/** Returns true if the text is ASCII and equals these bytes. */
function equalsAscii(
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

/** Defines an own property, because assigning to "__proto__" would change the prototype. */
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
  const elements = new ElementCursor(bytes, at);
  while (elements.next()) array.push(plainValue(elements));
  return array;
}

function plainValue(raw: RawValue): unknown {
  const { bytes, type, at, end } = raw;
  switch (type) {
    case bsonTypes.double:
      return bytes.readDoubleLE(at);
    case bsonTypes.document:
      return decodeBsonToPlainObject(bytes, at);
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

/** Matches the BSON regex options that have the same meaning as JavaScript RegExp flags. */
const sharedOptions = /^[imsu]*$/;

function plainRegex(regex: BsonRegex): RegExp | BsonRegex {
  const { pattern, options } = regex;
  if (!sharedOptions.test(options)) return regex;
  return tryOrUndefined(() => new RegExp(pattern, options)) ?? regex;
}
