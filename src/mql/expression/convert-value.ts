/** Converts values to other types, for $convert and its shorthands such as $toInt. */
import { isInt64 } from "../../base/bigints.ts";
import { toDecimal, toDouble, toExactBigInt } from "../../bson/arithmetic.ts";
import type { BsonNumber } from "../../bson/arithmetic.ts";
import { parseDecimal } from "../../bson/decimal-text.ts";
import { unpackDecimal128, packDecimal128 } from "../../bson/decimal.ts";
import {
  Binary,
  BsonDate,
  bsonTypes,
  Decimal128,
  toBsonDouble,
  isInt32,
  isNumeric,
  typeNameOfCode,
  ObjectId,
  typeNameOfValue,
  bsonTypeOf,
} from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { conversionFailureError } from "./conversion-failure.ts";
import { convertToBinary, binaryToNumber, binaryToString } from "./convert-binary.ts";
import type { BinaryConversionOptions } from "./convert-binary.ts";
import { unixMsOfValue } from "./date-arguments.ts";
import { parseDate } from "./parse-date.ts";
import { coerceToString } from "./text-of-value.ts";

export interface ConversionTarget extends BinaryConversionOptions {
  /** The target type, as a code from `bsonTypes`. */
  readonly type: number;
}

/** Throws ConversionFailure if the value cannot be converted. */
export function convertValue(value: BsonValue, target: ConversionTarget): BsonValue {
  switch (target.type) {
    case bsonTypes.boolean:
      return isNumeric(value) ? toDouble(value) !== 0 : value !== false;
    case bsonTypes.string:
      return toText(value, target);
    case bsonTypes.date:
      return toDate(value);
    case bsonTypes.objectId:
      return toObjectId(value);
    case bsonTypes.binary:
      return convertToBinary(value, target) ?? unsupported(value, target.type);
    case bsonTypes.double:
    case bsonTypes.int32:
    case bsonTypes.int64:
    case bsonTypes.decimal128:
      return toNumber(value, target);
    default:
      return unsupported(value, target.type);
  }
}

function unsupported(value: BsonValue, type: number): never {
  const types = `from ${typeNameOfValue(value)} to ${typeNameOfCode(type)}`;
  const text = `Unsupported conversion ${types} in $convert with no onError value`;
  throw mqlError("ConversionFailure", text);
}

function toText(value: BsonValue, target: ConversionTarget): BsonValue {
  if (value instanceof Binary) return binaryToString(value, target);
  if (typeof value === "boolean") return String(value);
  if (value instanceof ObjectId) return value.hex;
  const isText = typeof value === "string" || isNumeric(value) || value instanceof BsonDate;
  return isText ? coerceToString(value) : unsupported(value, target.type);
}

function toDate(value: BsonValue): BsonDate {
  if (typeof value === "string") return new BsonDate(parseDate(value));
  if (value instanceof BsonDate) return value;
  const time = unixMsOfValue(value);
  if (time !== undefined) return new BsonDate(time);
  if (!isNumeric(value) || bsonTypeOf(value) === bsonTypes.int32) {
    return unsupported(value, bsonTypes.date);
  }
  return new BsonDate(
    Number(truncateToInteger(value, (whole) => Number.isSafeInteger(Number(whole)))),
  );
}

function toObjectId(value: BsonValue): ObjectId {
  if (value instanceof ObjectId) return value;
  if (typeof value !== "string") return unsupported(value, bsonTypes.objectId);
  const what = `Failed to parse objectId '${value.slice(0, 100)}'`;
  if (value.length !== 24) {
    const text = "Invalid string length for parsing to OID, expected 24 but found";
    throw conversionFailureError(what, `: ${text} ${value.length}`);
  }
  const wrong = /[^0-9a-f]/i.exec(value);
  if (wrong === null) return new ObjectId(value.toLowerCase());
  const text = "Invalid character found in hex string";
  throw conversionFailureError(what, `: ${text}: '${wrong[0]}'`);
}

function toNumber(value: BsonValue, target: ConversionTarget): BsonValue {
  const { type } = target;
  if (typeof value === "string") return numberIn(value, type);
  if (typeof value === "boolean") return numberAs(Number(value), type);
  if (isNumeric(value)) return numberAs(value, type);
  if (value instanceof BsonDate && type !== bsonTypes.int32)
    return numberAs(BigInt(value.ms), type);
  if (value instanceof Binary && type !== bsonTypes.decimal128) {
    return numberAs(binaryToNumber(value, target), type);
  }
  return unsupported(value, type);
}

function numberAs(value: BsonNumber, type: number): BsonNumber {
  if (type === bsonTypes.int32)
    return Number(truncateToInteger(value, (whole) => isInt32(Number(whole))));
  if (type === bsonTypes.int64) return truncateToInteger(value, isInt64);
  if (type === bsonTypes.decimal128) {
    return value instanceof Decimal128 ? value : packDecimal128(toDecimal(value));
  }
  const double = toDouble(value);
  const isOverflow = value instanceof Decimal128 && !Number.isFinite(double) && isFinite(value);
  if (isOverflow) throw conversionFailureError("Conversion would overflow target type", "");
  return toBsonDouble(double);
}

function isFinite(value: Decimal128): boolean {
  return unpackDecimal128(value).kind === "finite";
}

/** Truncates a number to an integer. Throws if the result does not fit the target type. */
function truncateToInteger(value: BsonNumber, fits: (whole: bigint) => boolean): bigint {
  const double = toDouble(value);
  if (Number.isNaN(double)) {
    throw conversionFailureError("Attempt to convert NaN value to integer type", "");
  }
  if (!Number.isFinite(double)) {
    throw conversionFailureError("Attempt to convert infinity value to integer type", "");
  }
  const whole = toExactBigInt(value) ?? truncateDecimal(value, double);
  if (fits(whole)) return whole;
  throw conversionFailureError("Conversion would overflow target type", "");
}

function truncateDecimal(value: BsonNumber, double: number): bigint {
  if (!(value instanceof Decimal128)) return BigInt(Math.trunc(double));
  const decimal = unpackDecimal128(value);
  if (decimal.kind !== "finite") return 0n;
  const whole = decimal.coefficient / 10n ** BigInt(-decimal.exponent);
  return decimal.isNegative ? -whole : whole;
}

/** The maximum length of a string that is parsed as a number. */
const NUMBER_LENGTH_MAX = 10_000;

function numberIn(text: string, type: number): BsonNumber {
  const what = `Failed to parse number '${text.slice(0, 100)}'`;
  if (/^[+-]?$/.test(text)) throw conversionFailureError(what, ": No digits");
  if (/^[+-]?0x/i.test(text)) {
    throw conversionFailureError("Illegal hexadecimal input", `: ${text.slice(0, 100)}`);
  }
  if (text.length > NUMBER_LENGTH_MAX) throw conversionFailureError(what, ": Too many characters");
  const isWhole = type === bsonTypes.int32 || type === bsonTypes.int64;
  if (isWhole && !/^[+-]?\d+$/.test(text)) {
    throw conversionFailureError(what, ": Did not consume whole string.");
  }
  if (isWhole) {
    const whole = BigInt(text.replace("+", ""));
    const fits = type === bsonTypes.int64 ? isInt64(whole) : isInt32(Number(whole));
    if (!fits) throw conversionFailureError(what, ": Overflow");
    return type === bsonTypes.int64 ? whole : Number(whole);
  }
  const decimal = parseDecimal(text);
  if (decimal === undefined) throw conversionFailureError(what, ": Did not consume whole string.");
  if (type === bsonTypes.decimal128) return decimal;
  const double = isFinite(decimal) ? Number(text) : toDouble(decimal);
  if (Number.isFinite(double) || !/\d/.test(text)) return toBsonDouble(double);
  throw conversionFailureError(what, ": Out of range");
}
