/**
 * Defines the BSON types and their in-memory representation.
 *
 *   BSON                      JavaScript
 *   double                    number, or a Double if the value would be mistaken for an int32
 *   int32                     number
 *   int64                     bigint
 *   document                  Map, in field order
 *   array                     array
 *   string, boolean, null     string, boolean, null
 *   all others                the classes below
 *
 * A missing value is undefined; BSON's deprecated type "undefined" is `undefinedValue`. A value is
 * never modified once it is part of a document or array.
 */

/** The type codes of the BSON specification. */
export const bsonTypes = {
  double: 0x01,
  string: 0x02,
  document: 0x03,
  array: 0x04,
  binary: 0x05,
  undefined: 0x06,
  objectId: 0x07,
  boolean: 0x08,
  date: 0x09,
  null: 0x0a,
  regex: 0x0b,
  dbPointer: 0x0c,
  code: 0x0d,
  symbol: 0x0e,
  codeWithScope: 0x0f,
  int32: 0x10,
  timestamp: 0x11,
  int64: 0x12,
  decimal128: 0x13,
  minKey: 0xff,
  maxKey: 0x7f,
} as const;

/** Wraps a double such as 5.0, which would be treated as an int32 if it were a plain number. */
export class Double {
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }
}

/** A 128-bit decimal, kept in its 16-byte BSON encoding (see decimal.ts). */
export class Decimal128 {
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }
}

/** A BSON date, in Unix milliseconds. */
export class BsonDate {
  readonly ms: number;

  constructor(ms: number) {
    this.ms = ms;
  }
}

/** A 12-byte ObjectId, kept as 24 lowercase hexadecimal digits. */
export class ObjectId {
  readonly hex: string;

  constructor(hex: string) {
    this.hex = hex;
  }
}

export class Binary {
  readonly subtype: number;
  readonly bytes: Buffer;

  constructor(subtype: number, bytes: Buffer) {
    this.subtype = subtype;
    this.bytes = bytes;
  }
}

/**
 * A BSON timestamp: Unix seconds and a counter within the second, both unsigned 32-bit integers.
 */
export class Timestamp {
  readonly seconds: number;
  readonly increment: number;

  constructor(seconds: number, increment: number) {
    this.seconds = seconds;
    this.increment = increment;
  }
}

/** A regular expression. Its option letters are in alphabetical order. */
export class BsonRegex {
  readonly pattern: string;
  readonly options: string;

  constructor(pattern: string, options: string) {
    this.pattern = pattern;
    this.options = options;
  }
}

/**
 * JavaScript code, which is stored but never run. A `scope` selects the deprecated code-with-scope
 * type.
 */
export class Code {
  readonly code: string;
  readonly scope: BsonDocument | undefined;

  constructor(code: string, scope?: BsonDocument) {
    this.code = code;
    this.scope = scope;
  }
}

/** BSON's deprecated symbol type, which compares like a string. */
export class BsonSymbol {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** BSON's deprecated reference to a document in another collection. */
export class DbPointer {
  readonly collection: string;
  readonly id: ObjectId;

  constructor(collection: string, id: ObjectId) {
    this.collection = collection;
    this.id = id;
  }
}

/** Represents the BSON types that have only one value: MinKey, MaxKey and undefined. */
export class BsonSingleton {
  readonly name: "minKey" | "maxKey" | "undefined";

  constructor(name: "minKey" | "maxKey" | "undefined") {
    this.name = name;
  }
}

export const minKey = new BsonSingleton("minKey");
export const maxKey = new BsonSingleton("maxKey");
export const undefinedValue = new BsonSingleton("undefined");

export type BsonDocument = ReadonlyMap<string, BsonValue>;
export type BsonArray = readonly BsonValue[];

export type BsonValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Double
  | Decimal128
  | BsonDate
  | ObjectId
  | Binary
  | Timestamp
  | BsonRegex
  | Code
  | BsonSymbol
  | DbPointer
  | BsonSingleton
  | BsonDocument
  | BsonArray;

/** Returns whether a plain number is stored as an int32 rather than as a double. */
export function isInt32(value: number): boolean {
  return (value | 0) === value && (value !== 0 || 1 / value > 0);
}

/** Returns the number as a BSON double, wrapping it if it would otherwise be an int32. */
export function toBsonDouble(value: number): number | Double {
  return isInt32(value) ? new Double(value) : value;
}

export function isDocument(value: BsonValue | undefined): value is BsonDocument {
  return value instanceof Map;
}

export function isArray(value: BsonValue | undefined): value is BsonArray {
  return Array.isArray(value);
}

/** Returns whether the value has one of the four BSON number types. */
export function isNumeric(
  value: BsonValue | undefined,
): value is number | bigint | Double | Decimal128 {
  if (typeof value === "number" || typeof value === "bigint") return true;
  return value instanceof Double || value instanceof Decimal128;
}

/** Returns the BSON type code of a value. */
export function bsonTypeOf(value: BsonValue): number {
  switch (typeof value) {
    case "number":
      return isInt32(value) ? bsonTypes.int32 : bsonTypes.double;
    case "string":
      return bsonTypes.string;
    case "boolean":
      return bsonTypes.boolean;
    case "bigint":
      return bsonTypes.int64;
    default:
      return typeOfObject(value);
  }
}

function typeOfObject(value: Exclude<BsonValue, number | string | boolean | bigint>): number {
  if (value === null) return bsonTypes.null;
  if (isDocument(value)) return bsonTypes.document;
  if (isArray(value)) return bsonTypes.array;
  if (value instanceof ObjectId) return bsonTypes.objectId;
  if (value instanceof BsonDate) return bsonTypes.date;
  if (value instanceof Double) return bsonTypes.double;
  if (value instanceof Decimal128) return bsonTypes.decimal128;
  if (value instanceof Binary) return bsonTypes.binary;
  if (value instanceof Timestamp) return bsonTypes.timestamp;
  if (value instanceof BsonRegex) return bsonTypes.regex;
  if (value instanceof Code) {
    return value.scope === undefined ? bsonTypes.code : bsonTypes.codeWithScope;
  }
  if (value instanceof BsonSymbol) return bsonTypes.symbol;
  if (value instanceof DbPointer) return bsonTypes.dbPointer;
  return bsonTypes[(value as BsonSingleton).name];
}

/** The type names that $type and error messages use. */
const typeNames: ReadonlyMap<number, string> = new Map([
  [bsonTypes.double, "double"],
  [bsonTypes.string, "string"],
  [bsonTypes.document, "object"],
  [bsonTypes.array, "array"],
  [bsonTypes.binary, "binData"],
  [bsonTypes.undefined, "undefined"],
  [bsonTypes.objectId, "objectId"],
  [bsonTypes.boolean, "bool"],
  [bsonTypes.date, "date"],
  [bsonTypes.null, "null"],
  [bsonTypes.regex, "regex"],
  [bsonTypes.dbPointer, "dbPointer"],
  [bsonTypes.code, "javascript"],
  [bsonTypes.symbol, "symbol"],
  [bsonTypes.codeWithScope, "javascriptWithScope"],
  [bsonTypes.int32, "int"],
  [bsonTypes.timestamp, "timestamp"],
  [bsonTypes.int64, "long"],
  [bsonTypes.decimal128, "decimal"],
  [bsonTypes.minKey, "minKey"],
  [bsonTypes.maxKey, "maxKey"],
]);

/** Returns MongoDB's name for the value's type, or "missing" for undefined. */
export function typeNameOfValue(value: BsonValue | undefined): string {
  return value === undefined ? "missing" : typeNameOfCode(bsonTypeOf(value));
}

/** Returns MongoDB's name for a type code. */
export function typeNameOfCode(type: number): string {
  return typeNames.get(type) ?? "unknown";
}

/** Returns the type code for a MongoDB type name, or undefined if the name is unknown. */
export function bsonTypeByName(name: string): number | undefined {
  for (const [type, known] of typeNames) if (known === name) return type;
  return undefined;
}

/**
 * A plain object of BSON values by field name, which bsonDocumentFromFields() converts to a
 * document.
 */
export type BsonFieldValues = Readonly<Record<string, BsonValue | undefined>>;

/** Builds a document from an object, omitting undefined fields. */
export function bsonDocumentFromFields(fields: BsonFieldValues): BsonDocument {
  const document = new Map<string, BsonValue>();
  for (const name of Object.keys(fields)) {
    const value = fields[name];
    if (value !== undefined) document.set(name, value);
  }
  return document;
}
