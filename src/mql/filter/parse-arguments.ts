/** Parses the arguments of filter operators: types, integers and bit positions. */
import { isNaNNumber } from "../../bson/arithmetic.ts";
import {
  Binary,
  bsonTypes,
  isArray,
  isNumeric,
  typeNameOfCode,
  bsonTypeByName,
} from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import type { MongoCodeName } from "../mql-error.ts";
import { formatFieldForError, formatValueForError } from "../format-value-for-error.ts";
import { isWholeNumber, truncateToInt64 } from "../whole-number.ts";

function argumentError(operator: string, code: MongoCodeName, message: string): Error {
  return mqlError(code, message, { details: { operator } });
}

const numberTypes = [bsonTypes.int32, bsonTypes.int64, bsonTypes.double, bsonTypes.decimal128];

/** Parses the argument of $type, which is a type name, a type code or an array of them. */
export function parseTypeCodes(path: string, value: BsonValue): ReadonlySet<number> {
  const types = new Set((isArray(value) ? value : [value]).flatMap(typesOf));
  if (types.size > 0) return types;
  throw argumentError("$type", "FailedToParse", `${path} must match at least one type`);
}

function typesOf(value: BsonValue): readonly number[] {
  if (typeof value === "string") {
    const type = bsonTypeByName(value);
    if (type !== undefined) return [type];
    if (value === "number") return numberTypes;
    throw argumentError("$type", "BadValue", `Unknown type name alias: ${value}`);
  }
  if (!isNumeric(value)) {
    throw argumentError(
      "$type",
      "TypeMismatch",
      "type must be represented as a number or a string",
    );
  }
  const number = Number(isWholeNumber(value) ? truncateToInt64(value) : -2);
  const type = number === -1 ? bsonTypes.minKey : number;
  if (number !== bsonTypes.minKey && typeNameOfCode(type) !== "unknown") return [type];
  const instead = number === 0 ? ". Instead use {$exists:false}." : "";
  throw argumentError(
    "$type",
    "BadValue",
    `Invalid numerical type code: ${showNumber(value)}${instead}`,
  );
}

function showNumber(value: BsonValue): string {
  return formatValueForError(value).replace(/\.0$/, "");
}

/** Parses a non-negative 32-bit integer. */
export function parseNonNegativeInt(operator: string, value: BsonValue): number {
  const shown = formatFieldForError(operator, value);
  const failed = (reason: string) => {
    return argumentError(operator, "BadValue", `Failed to parse ${operator}. ${reason}: ${shown}`);
  };
  if (!isNumeric(value)) throw failed("Expected a number in");
  if (isNaNNumber(value)) throw failed("Expected an integer, but found NaN in");
  const whole = truncateToInt64(value);
  if (whole === undefined) throw failed("Cannot represent as a 64-bit integer");
  if (!isWholeNumber(value)) throw failed("Expected an integer");
  if (whole < 0n) throw failed("Expected a non-negative number in");
  if (whole > 0x7fffffffn) throw failed("Cannot represent as a 32-bit integer");
  return Number(whole);
}

/** The maximum size of a binary mask. It is limited because each set bit costs memory and time. */
const MASK_BYTES_MAX = 64 * 1024;

/**
 * Parses the argument of a $bits operator, which is a numeric mask, a binary mask or an array of
 * bit positions.
 */
export function parseBitPositions(
  path: string,
  operator: string,
  value: BsonValue,
): readonly number[] {
  if (isArray(value)) {
    return value.map((each, at) => bitPosition(operator, { name: String(at), value: each }));
  }
  if (value instanceof Binary) {
    const { bytes } = value;
    if (bytes.length > MASK_BYTES_MAX) {
      const text = `the mask of ${operator} has ${bytes.length} bytes, more than ${MASK_BYTES_MAX}`;
      throw argumentError(operator, "BadValue", text);
    }
    return positionsWhere(
      8 * bytes.length,
      (at) => (((bytes[at >> 3] ?? 0) >> (at & 7)) & 1) === 1,
    );
  }
  const shown = formatFieldForError(operator, value);
  if (!isNumeric(value)) {
    const expected = "takes an Array, a number, or a BinData but received";
    throw argumentError(operator, "BadValue", `${path} ${expected}: ${shown}`);
  }
  const mask = truncateToInt64(value);
  if (mask === undefined) {
    throw argumentError(
      operator,
      "FailedToParse",
      `Cannot represent as a 64-bit integer: ${shown}`,
    );
  }
  if (!isWholeNumber(value))
    throw argumentError(operator, "FailedToParse", `Expected an integer: ${shown}`);
  if (mask < 0n) {
    throw argumentError(operator, "FailedToParse", `Expected a non-negative number in: ${shown}`);
  }
  return positionsWhere(64, (at) => ((mask >> BigInt(at)) & 1n) === 1n);
}

interface Position {
  readonly name: string;
  readonly value: BsonValue;
}

function bitPosition(operator: string, { name, value }: Position): number {
  const shown = formatFieldForError(name, value);
  const failed = (reason: string) => {
    return argumentError(operator, "BadValue", `Failed to parse bit position. ${reason}: ${shown}`);
  };
  if (!isNumeric(value)) throw failed("Expected a number in");
  const whole = truncateToInt64(value);
  if (whole === undefined || !isWholeNumber(value)) throw failed("Expected an integer");
  if (whole < 0n) throw failed("Expected a non-negative number in");
  if (whole > 0x7fffffffn) throw failed("Cannot represent as a 32-bit integer");
  return Number(whole);
}

function positionsWhere(count: number, isSet: (at: number) => boolean): number[] {
  return Array.from({ length: count }, (_, at) => at).filter(isSet);
}
