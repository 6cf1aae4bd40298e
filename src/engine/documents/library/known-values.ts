/**
 * Converts objects that represent a single BSON value: dates, bytes, regular expressions, this
 * package's value classes, and the classes of the `bson` package. The latter are recognized by
 * `_bsontype`, so any version of that package works.
 */
import { isBytes } from "../../../base/any-realm.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  Code,
  DbPointer,
  Decimal128 as BsonDecimal128,
  Double,
  maxKey,
  minKey,
  ObjectId as BsonObjectId,
  BsonSingleton,
  Timestamp,
} from "../../../bson/types.ts";
import { Decimal128, ObjectId } from "./values.ts";

/**
 * The result of bsonValueOfObject() for any other object: a document, or a value that cannot be
 * stored.
 */
export const notBsonValue = Symbol("not a BSON value");

/**
 * Returns an object's built-in tag, such as "Date". Unlike instanceof, this works across realms.
 */
export function builtInTagOf(value: object): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/**
 * Returns the BsonValue or plain value that an object represents, or `notBsonValue`. Returns
 * undefined if the class is known but the value is invalid.
 */
export function bsonValueOfObject(value: object): unknown {
  if (value instanceof BsonObjectId || value instanceof BsonDecimal128) return value;
  const tag = builtInTagOf(value);
  if (tag === "Date") {
    const ms = (value as Date).getTime();
    return Number.isNaN(ms) ? undefined : new BsonDate(ms);
  }
  if (isBytes(value)) {
    return new Binary(0, Buffer.from(value.buffer, value.byteOffset, value.length));
  }
  if (tag === "RegExp") return regexOf(value as RegExp);
  if (classes.some((each) => value instanceof each)) return value;
  const type: unknown = Reflect.get(value, "_bsontype");
  if (typeof type !== "string") return notBsonValue;
  return bsonPackageConverters[type]?.(value as BsonPackageValue);
}

const classes = [
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  Code,
  DbPointer,
  Double,
  BsonSingleton,
  Timestamp,
] as const;

/**
 * Converts a RegExp, dropping the flags g and d, which do not affect matching. Returns undefined
 * for the unsupported flag y.
 */
function regexOf({ source, flags }: RegExp): BsonRegex | undefined {
  if (flags.includes("y")) return undefined;
  return new BsonRegex(source, flags.replace("v", "u").replaceAll(/[^imsu]/g, ""));
}

/** The members of the `bson` package's classes that this file reads. */
interface BsonPackageValue {
  readonly id: Uint8Array;
  readonly bytes: Uint8Array;
  readonly value: unknown;
  readonly buffer: Uint8Array;
  readonly position: number;
  readonly sub_type: number;
  readonly high: number;
  readonly low: number;
  readonly pattern: string;
  readonly options: string;
  readonly code: string;
  readonly scope: object | null | undefined;
  readonly collection: string;
  readonly oid: unknown;
  readonly db: string | undefined;
  readonly fields: object | undefined;
}

const bsonPackageConverters: Readonly<Record<string, (value: BsonPackageValue) => unknown>> = {
  ObjectId: ({ id }) => new ObjectId(Buffer.from(id).toString("hex")),
  // Versions of `bson` before 5 use this spelling.
  ObjectID: ({ id }) => new ObjectId(Buffer.from(id).toString("hex")),
  Decimal128: ({ bytes }) => new Decimal128(bytes),
  Int32: ({ value }) => Number(value),
  Double: ({ value }) => new Double(Number(value)),
  // Convert through the string form, which is correct for both signed and unsigned values.
  Long: (value) => BigInt(String(value)),
  Binary: ({ buffer, position, sub_type: subtype }) => {
    return new Binary(subtype, Buffer.from(buffer.subarray(0, position)));
  },
  Timestamp: ({ high, low }) => new Timestamp(high >>> 0, low >>> 0),
  BSONRegExp: ({ pattern, options }) => new BsonRegex(pattern, options),
  BSONSymbol: ({ value }) => new BsonSymbol(String(value)),
  MinKey: () => minKey,
  MaxKey: () => maxKey,
  Code: ({ code, scope }) => (scope ? undefined : new Code(code)),
  DBRef: ({ collection, oid, db, fields }) => ({ $ref: collection, $id: oid, $db: db, ...fields }),
};
