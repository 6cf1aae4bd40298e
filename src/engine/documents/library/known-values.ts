/**
 * Objects that stand for one value of BSON: dates, bytes, regular expressions, those that reading
 * gives, and those of the `bson` package, which are known by their `_bsontype`, as of any version.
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
  Single,
  Timestamp,
} from "../../../bson/types.ts";
import { Decimal128, ObjectId } from "./values.ts";

/** An object that is none of these: a document, or nothing that can be stored. */
export const notKnown = Symbol("not a BSON value");

/** The tag of an object says what it is, whichever realm it comes from. */
export function tagOf(value: object): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/**
 * What the object stands for: a BsonValue, or something plain that does. Undefined: it should, but
 * has no right value.
 */
export function knownValue(value: object): unknown {
  if (value instanceof BsonObjectId || value instanceof BsonDecimal128) return value;
  const tag = tagOf(value);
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
  if (typeof type !== "string") return notKnown;
  return foreign[type]?.(value as Foreign);
}

const classes = [
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  Code,
  DbPointer,
  Double,
  Single,
  Timestamp,
] as const;

/** Flags that change what matches; g and d do not. Undefined: one that a filter does not have. */
function regexOf({ source, flags }: RegExp): BsonRegex | undefined {
  if (flags.includes("y")) return undefined;
  return new BsonRegex(source, flags.replace("v", "u").replaceAll(/[^imsu]/g, ""));
}

/** The members of those classes that are used here. */
interface Foreign {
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

const foreign: Readonly<Record<string, (value: Foreign) => unknown>> = {
  ObjectId: ({ id }) => new ObjectId(Buffer.from(id).toString("hex")),
  // As versions before 5 have it.
  ObjectID: ({ id }) => new ObjectId(Buffer.from(id).toString("hex")),
  Decimal128: ({ bytes }) => new Decimal128(bytes),
  Int32: ({ value }) => Number(value),
  Double: ({ value }) => new Double(Number(value)),
  // Its text has the sign that belongs to it.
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
