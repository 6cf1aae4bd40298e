/** Formats values as they appear in MongoDB's error messages. */
import { unpackDecimal128 } from "../bson/decimal.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  Decimal128,
  Double,
  isArray,
  isDocument,
  isInt32,
  maxKey,
  minKey,
  ObjectId,
  Timestamp,
  typeNameOfValue,
} from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";

/** The maximum number of characters of a value in a message. */
const LENGTH_MAX = 200;

/** Formats a field with its value, as in `a: "x"`. */
export function formatFieldForError(name: string, value: BsonValue): string {
  return `${name}: ${formatValueForError(value)}`;
}

/** A missing value (undefined) is shown as MISSING. */
export function formatValueForError(value: BsonValue | undefined, lengthMax = LENGTH_MAX): string {
  if (value === undefined) return "MISSING";
  const text = show(value);
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax)}…`;
}

function show(value: BsonValue): string {
  if (value === null) return "null";
  if (typeof value === "string") return JSON.stringify(value.slice(0, LENGTH_MAX));
  if (typeof value === "bigint" || typeof value === "boolean") return String(value);
  if (typeof value === "number") return showNumber(value);
  if (value instanceof Double) return showDouble(value.value);
  if (value instanceof ObjectId) return `ObjectId('${value.hex}')`;
  if (value instanceof BsonDate) return `new Date(${value.ms})`;
  if (value instanceof BsonRegex) return `/${value.pattern}/${value.options}`;
  if (value instanceof BsonSymbol) return JSON.stringify(value.text);
  if (value instanceof Decimal128) return showDecimal(value);
  if (isArray(value) && value.length === 0) return "[]";
  if (isArray(value)) return `[ ${value.slice(0, LENGTH_MAX).map(show).join(", ")} ]`;
  if (!isDocument(value)) return showRare(value);
  if (value.size === 0) return "{}";
  const fields = [...value]
    .slice(0, LENGTH_MAX)
    .map(([name, each]) => formatFieldForError(name, each));
  return `{ ${fields.join(", ")} }`;
}

const uuidGroups = /^(.{8})(.{4})(.{4})(.{4})/;

function showRare(value: BsonValue): string {
  if (value instanceof Timestamp) return `Timestamp(${value.seconds}, ${value.increment})`;
  if (value instanceof Binary && value.subtype === 4 && value.bytes.length === 16) {
    return `UUID("${value.bytes.toString("hex").replace(uuidGroups, "$1-$2-$3-$4-")}")`;
  }
  if (value instanceof Binary) {
    const shown = value.bytes.subarray(0, LENGTH_MAX).toString("hex").toUpperCase();
    return `BinData(${value.subtype}, ${shown})`;
  }
  if (value === minKey) return "MinKey";
  return value === maxKey ? "MaxKey" : typeNameOfValue(value);
}

function showNumber(value: number): string {
  if (isInt32(value)) return String(value);
  if (Number.isNaN(value)) return "nan.0";
  if (!Number.isFinite(value)) return `${value > 0 ? "" : "-"}inf`;
  return showDouble(value);
}

const DIGITS = 16;

/**
 * Formats a double with up to 16 significant digits in the style of C's printf, such as 1.5, 3.0
 * and 1e-05.
 */
function showDouble(value: number): string {
  const [digits = "", power = "0"] = Math.abs(value)
    .toExponential(DIGITS - 1)
    .split("e");
  const sign = value < 0 || Object.is(value, -0) ? "-" : "";
  const exponent = Number(power);
  const significant = digits.replace(/\.?0+$/, "");
  if (exponent < -4 || exponent >= DIGITS) {
    const shown = String(Math.abs(exponent)).padStart(2, "0");
    return `${sign}${significant}e${exponent < 0 ? "-" : "+"}${shown}`;
  }
  const plain = Math.abs(value).toFixed(Math.max(0, DIGITS - 1 - exponent));
  const short = plain.includes(".") ? plain.replace(/\.?0+$/, "") : plain;
  return `${sign}${short}${short.includes(".") ? "" : ".0"}`;
}

function showDecimal(value: Decimal128): string {
  const decimal = unpackDecimal128(value);
  if (decimal.kind === "nan") return "NaN";
  const sign = decimal.isNegative ? "-" : "";
  if (decimal.kind === "infinity") return `${sign}Infinity`;
  const { coefficient, exponent } = decimal;
  if (exponent > 0) return `${sign}${coefficient}E+${exponent}`;
  const digits = String(coefficient).padStart(1 - exponent, "0");
  const whole = digits.slice(0, digits.length + exponent);
  return exponent === 0 ? `${sign}${digits}` : `${sign}${whole}.${digits.slice(exponent)}`;
}
