/**
 * Converts Extended JSON type wrappers, such as {"$oid": "6a13…"}, to BSON values. It accepts the
 * canonical and relaxed forms of version 2, and these forms of version 1:
 *
 *   {"$date": 5}   {"$binary": "AA==", "$type": "00"}   {"$regex": "^a", "$options": "i"}
 */
import { parseDecimal } from "./decimal-text.ts";
import { ExtendedJsonTypeError } from "./json-parser.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  Code,
  DbPointer,
  toBsonDouble,
  isDocument,
  isInt32,
  maxKey,
  minKey,
  ObjectId,
  Timestamp,
  undefinedValue,
} from "./types.ts";
import type { BsonDocument, BsonValue, BsonSingleton } from "./types.ts";

interface TypeForm {
  readonly expected: string;
  /** The name of an optional second member of the wrapper, such as "$scope" beside "$code". */
  readonly companion?: string;
  /** Converts the wrapped value. Returns undefined if it is invalid. */
  read(value: BsonValue, object: BsonDocument): BsonValue | undefined;
}

const UUID_SUBTYPE = 4;
const UINT32_MAX = 2 ** 32 - 1;
const BYTE_MAX = 0xff;
const int64Limit = 2n ** 63n;

const uuidPattern = /^[\da-f]{8}-[\da-f]{4}-[\da-f]{4}-[\da-f]{4}-[\da-f]{12}$/i;
const doublePattern = /^(?:[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|NaN|-?Infinity)$/i;
const wholePattern = /^-?\d{1,20}$/;
const datePattern =
  /^(\d{4})-(\d\d)-(\d\d)(?:T\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?(?:Z|[+-]\d\d:?\d\d))?$/;
const base64Pattern = /^[\w+/-]*={0,2}$/;

const forms: ReadonlyMap<string, TypeForm> = new Map<string, TypeForm>([
  ["$oid", { expected: "24 hexadecimal digits in quotes", read: readObjectId }],
  ["$numberInt", { expected: 'a whole number of 32 bits, such as "5"', read: readInt32 }],
  ["$numberLong", { expected: 'a whole number of 64 bits, such as "5"', read: readInt64 }],
  ["$numberDouble", { expected: 'a number in quotes, such as "5.0"', read: readDouble }],
  ["$numberDecimal", { expected: 'a number in quotes, such as "5.00"', read: readDecimalText }],
  ["$date", { expected: 'milliseconds, or such as "2024-01-31T12:00:00Z"', read: readDate }],
  [
    "$binary",
    { expected: '{"base64": "AA==", "subType": "00"}', companion: "$type", read: readBinary },
  ],
  ["$uuid", { expected: "a UUID with hyphens", read: readUuid }],
  ["$timestamp", { expected: '{"t": 1, "i": 1}, whole numbers of 32 bits', read: readTimestamp }],
  ["$regularExpression", { expected: '{"pattern": "^a", "options": ""}', read: readRegex }],
  ["$minKey", { expected: "1", read: (value) => singleFor(value === 1, minKey) }],
  ["$maxKey", { expected: "1", read: (value) => singleFor(value === 1, maxKey) }],
  ["$undefined", { expected: "true", read: (value) => singleFor(value === true, undefinedValue) }],
  [
    "$symbol",
    { expected: "a text", read: (value) => (isText(value) ? new BsonSymbol(value) : undefined) },
  ],
  ["$code", { expected: "a string, and $scope an object", companion: "$scope", read: readCode }],
  ["$dbPointer", { expected: '{"$ref": "name", "$id": an ObjectId}', read: readDbPointer }],
]);

const companions: ReadonlySet<string> = new Set(["$type", "$scope", "$options"]);

/**
 * Converts a type wrapper to its BSON value, and returns other objects unchanged. If `isOperator`
 * is set, {"$regex": …} is kept as a query operator. Throws an ExtendedJsonTypeError for a
 * malformed wrapper.
 */
export function readExtendedJsonType(object: BsonDocument, isOperator: boolean): BsonValue {
  for (const [name, value] of object) {
    const form = forms.get(name);
    if (form !== undefined) return valueOf(object, name, form);
    if (name === "$regex" && !isOperator) return oldRegex(object, value);
    if (!companions.has(name)) return object;
  }
  return object;
}

function valueOf(object: BsonDocument, name: string, form: TypeForm): BsonValue {
  for (const other of object.keys()) {
    if (other !== name && other !== form.companion) {
      throw new ExtendedJsonTypeError(
        `${JSON.stringify(other)} beside ${name}, which must be alone`,
      );
    }
  }
  const value = form.read(object.get(name) as BsonValue, object);
  if (value !== undefined) return value;
  throw new ExtendedJsonTypeError(`a wrong ${name}: expected ${form.expected}`);
}

/**
 * Reads a version 1 regular expression. Without $options, {"$regex": "^a"} remains a query
 * operator.
 */
function oldRegex(object: BsonDocument, pattern: BsonValue): BsonValue {
  const options = object.get("$options");
  if (!isText(pattern) || !isText(options) || object.size !== 2) return object;
  return regexOf(pattern, options) ?? object;
}

function isText(value: BsonValue | undefined): value is string {
  return typeof value === "string";
}

function singleFor(isValid: boolean, value: BsonSingleton): BsonSingleton | undefined {
  return isValid ? value : undefined;
}

/** Returns the value if it is an int32 or int64 from 0 to `max`, and otherwise undefined. */
function unsigned(value: BsonValue | undefined, max: number): number | undefined {
  const number = typeof value === "bigint" ? Number(value) : value;
  const isWhole = typeof number === "number" && (isInt32(number) || typeof value === "bigint");
  return isWhole && number >= 0 && number <= max ? number : undefined;
}

function readObjectId(value: BsonValue): BsonValue | undefined {
  if (!isText(value) || !/^[\da-f]{24}$/i.test(value)) return undefined;
  return new ObjectId(value.toLowerCase());
}

function readInt32(value: BsonValue): BsonValue | undefined {
  if (!isText(value) || !wholePattern.test(value)) return undefined;
  const number = Number(value);
  return number === (number | 0) ? number | 0 : undefined;
}

function readInt64(value: BsonValue): bigint | undefined {
  if (!isText(value) || !wholePattern.test(value)) return undefined;
  const number = BigInt(value);
  return number >= -int64Limit && number < int64Limit ? number : undefined;
}

function readDouble(value: BsonValue): BsonValue | undefined {
  if (!isText(value) || !doublePattern.test(value)) return undefined;
  if (/^nan$/i.test(value)) return Number.NaN;
  const infinity = Number.POSITIVE_INFINITY;
  if (/infinity$/i.test(value)) return value.startsWith("-") ? -infinity : infinity;
  return toBsonDouble(Number(value));
}

function readDecimalText(value: BsonValue): BsonValue | undefined {
  return isText(value) ? parseDecimal(value) : undefined;
}

function readDate(value: BsonValue): BsonValue | undefined {
  if (typeof value === "bigint") return new BsonDate(Number(value));
  if (typeof value === "number") return isInt32(value) ? new BsonDate(value) : undefined;
  const match = isText(value) ? datePattern.exec(value) : null;
  if (match === null) return undefined;
  const [text, year, month, day] = match;
  // Check the day explicitly, because Date.parse() rolls February 30 over into March.
  const lastDay = new Date(Date.UTC(Number(year), Number(month), 0)).getUTCDate();
  const ms = Date.parse(text.replace(/([+-]\d\d)(\d\d)$/, "$1:$2"));
  return Number(day) > lastDay || Number.isNaN(ms) ? undefined : new BsonDate(ms);
}

function readBinary(value: BsonValue, object: BsonDocument): BsonValue | undefined {
  const type = object.get("$type");
  if (isDocument(value) && type === undefined && value.size === 2) {
    return binaryOf(value.get("base64"), value.get("subType"));
  }
  // Convert a numeric subtype, which Extended JSON version 1 allows, to hexadecimal text.
  return binaryOf(value, typeof type === "number" ? type.toString(16) : type);
}

function binaryOf(
  base64: BsonValue | undefined,
  subtype: BsonValue | undefined,
): Binary | undefined {
  if (!isText(base64) || !isText(subtype) || !base64Pattern.test(base64)) return undefined;
  if (!/^[\da-f]{1,2}$/i.test(subtype)) return undefined;
  const number = Number.parseInt(subtype, 16);
  return number > BYTE_MAX ? undefined : new Binary(number, Buffer.from(base64, "base64"));
}

function readUuid(value: BsonValue): BsonValue | undefined {
  if (!isText(value) || !uuidPattern.test(value)) return undefined;
  return new Binary(UUID_SUBTYPE, Buffer.from(value.replaceAll("-", ""), "hex"));
}

function readTimestamp(value: BsonValue): BsonValue | undefined {
  if (!isDocument(value) || value.size !== 2) return undefined;
  const [seconds, increment] = ["t", "i"].map((name) => unsigned(value.get(name), UINT32_MAX));
  if (seconds === undefined || increment === undefined) return undefined;
  return new Timestamp(seconds, increment);
}

function readRegex(value: BsonValue): BsonValue | undefined {
  if (!isDocument(value) || value.size !== 2) return undefined;
  const pattern = value.get("pattern");
  const options = value.get("options");
  return isText(pattern) && isText(options) ? regexOf(pattern, options) : undefined;
}

/**
 * Returns undefined if the pattern or options contain a zero byte, which BSON uses as their
 * terminator.
 */
function regexOf(pattern: string, options: string): BsonRegex | undefined {
  if (pattern.includes("\0") || options.includes("\0")) return undefined;
  return new BsonRegex(pattern, Array.from(options).sort().join(""));
}

function readCode(value: BsonValue, object: BsonDocument): BsonValue | undefined {
  const scope = object.get("$scope");
  if (!isText(value) || (scope !== undefined && !isDocument(scope))) return undefined;
  return new Code(value, scope);
}

function readDbPointer(value: BsonValue): BsonValue | undefined {
  if (!isDocument(value) || value.size !== 2) return undefined;
  const name = value.get("$ref");
  const id = value.get("$id");
  return isText(name) && id instanceof ObjectId ? new DbPointer(name, id) : undefined;
}
