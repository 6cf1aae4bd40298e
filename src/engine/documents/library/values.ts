/**
 * The library's classes for BSON values that JavaScript has no type for. They extend the internal
 * classes that the query language uses.
 */
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { parseDecimal, printDecimal } from "../../../bson/decimal-text.ts";
import { Decimal128 as BsonDecimal128, ObjectId as BsonObjectId } from "../../../bson/types.ts";

/** The key of the method that console.log() calls to format a value. */
const inspect = Symbol.for("nodejs.util.inspect.custom");
const hexPattern = /^[0-9a-f]{24}$/;
const DECIMAL_BYTES = 16;

/** A 12-byte identifier, written as 24 hexadecimal digits. The default type of _id. */
export class ObjectId extends BsonObjectId {
  /** Throws INVALID_ARGUMENT unless `hex` is 24 hexadecimal digits. */
  constructor(hex: string) {
    super(hexPattern.test(hex) ? hex : normalizeHex(hex));
  }

  /** Compares with an ObjectId of this package or the `bson` package, or with a hex string. */
  equals(other: unknown): boolean {
    if (other instanceof BsonObjectId) return other.hex === this.hex;
    const isObject = typeof other === "object" && other !== null;
    if (isObject && Reflect.get(other, "_bsontype") !== "ObjectId") return false;
    return String(other).toLowerCase() === this.hex;
  }

  /** Returns the 24 hexadecimal digits. */
  toHexString(): string {
    return this.hex;
  }

  [inspect](): string {
    return `new ObjectId("${this.hex}")`;
  }

  /** Returns the 24 hexadecimal digits. */
  override toString(): string {
    return this.hex;
  }

  /** Returns the 24 hexadecimal digits, for JSON.stringify(). */
  toJSON(): string {
    return this.hex;
  }
}

function normalizeHex(given: unknown): string {
  const hex = typeof given === "string" ? given.toLowerCase() : "";
  if (hexPattern.test(hex)) return hex;
  throw invalidArgumentError("ObjectId", given, "24 hexadecimal digits");
}

/** A decimal number of up to 34 digits: new Decimal128("12.50"). */
export class Decimal128 extends BsonDecimal128 {
  /** Takes a decimal string or its 16-byte BSON encoding. Throws INVALID_ARGUMENT otherwise. */
  constructor(value: string | Uint8Array) {
    super(decimalBytes(value));
  }

  [inspect](): string {
    return `new Decimal128("${printDecimal(this)}")`;
  }

  /** Returns the number as a decimal string. */
  override toString(): string {
    return printDecimal(this);
  }

  /** Returns the number as a decimal string, for JSON.stringify(). */
  toJSON(): string {
    return printDecimal(this);
  }
}

function decimalBytes(value: string | Uint8Array): Buffer {
  if (typeof value === "string") {
    const decimal = parseDecimal(value);
    if (decimal !== undefined) return decimal.bytes;
  } else if (ArrayBuffer.isView(value) && value.byteLength === DECIMAL_BYTES) {
    return Buffer.from(value);
  }
  throw invalidArgumentError("Decimal128", value, 'the text of a number, such as "12.50"');
}
