/** Converts binary data to and from strings and numbers, for $convert. */
import { Binary, Double, isInt32 } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { conversionFailureError } from "./conversion-failure.ts";

export interface BinaryConversionOptions {
  /** The subtype of the resulting binary value. The default is 0. */
  readonly subtype?: number;
  /** The encoding of the bytes in a string, one of `binaryFormats`. */
  readonly format?: string | undefined;
  /** The byte order of numbers. The default is little-endian. */
  readonly byteOrder?: "little" | "big";
}

export const binaryFormats = ["auto", "base64", "base64url", "utf8", "hex", "uuid"] as const;

const UUID_SUBTYPE = 4;
const uuidPattern = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

export function binaryToString(
  { subtype, bytes }: Binary,
  { format }: BinaryConversionOptions,
): string {
  if (format === undefined) {
    const text = "Format must be specified when converting from 'binData' to 'string'";
    throw mqlError(4341115, text);
  }
  const isUuid = subtype === UUID_SUBTYPE && bytes.length === 16;
  if (format === "uuid" || (format === "auto" && isUuid)) {
    if (!isUuid) {
      const text = "Failed to convert BinData to UUID text";
      throw conversionFailureError(text, ": it has another subtype or length");
    }
    return bytes.toString("hex").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  }
  if (format === "utf8") {
    const text = bytes.toString("utf8");
    if (Buffer.from(text).equals(bytes)) return text;
    throw conversionFailureError("BinData does not represent a valid UTF-8 string", "");
  }
  const text = bytes.toString(encodingOf(format));
  return format === "hex" ? text.toUpperCase() : text;
}

function encodingOf(format: string): "base64" | "base64url" | "hex" {
  return format === "hex" || format === "base64url" ? format : "base64";
}

/** Converts a value to binary data. Returns undefined if its type cannot be converted. */
export function convertToBinary(
  value: BsonValue,
  options: BinaryConversionOptions,
): Binary | undefined {
  const { subtype = 0 } = options;
  if (value instanceof Binary) {
    if (value.subtype === subtype) return value;
    const text = "Conversions between different BinData subtypes are not supported";
    throw conversionFailureError(text, `: from ${value.subtype} to ${subtype}`);
  }
  if (typeof value === "string") return new Binary(subtype, bytesIn(value, options));
  const bytes = bytesOfNumber(value);
  if (bytes === undefined) return undefined;
  return new Binary(subtype, options.byteOrder === "big" ? reversed(bytes) : bytes);
}

function reversed(bytes: Buffer): Buffer {
  return Buffer.from(bytes.toReversed());
}

/** Returns the little-endian bytes of a number, or undefined for an unsupported type. */
function bytesOfNumber(value: BsonValue): Buffer | undefined {
  const bytes = Buffer.alloc(8);
  if (typeof value === "number" && isInt32(value)) {
    bytes.writeInt32LE(value);
    return bytes.subarray(0, 4);
  }
  if (typeof value === "bigint") bytes.writeBigInt64LE(value);
  else if (typeof value === "number") bytes.writeDoubleLE(value);
  else if (value instanceof Double) bytes.writeDoubleLE(value.value);
  else return undefined;
  return bytes;
}

function bytesIn(text: string, { format, subtype }: BinaryConversionOptions): Buffer {
  if (format === undefined) {
    const message = "Format must be specified when converting from 'string' to 'binData'";
    throw mqlError(4341115, message);
  }
  const isUuid = subtype === UUID_SUBTYPE;
  if (format === "auto" || (format === "uuid") !== isUuid) {
    const state = `: format '${format}' does not go with subtype ${subtype ?? 0}`;
    throw conversionFailureError("Failed to convert string to BinData", state);
  }
  if (isUuid) {
    if (uuidPattern.test(text)) return Buffer.from(text.replaceAll("-", ""), "hex");
    throw conversionFailureError(`Input is not a valid UUID: '${text.slice(0, 100)}'`, "");
  }
  if (format === "utf8") return Buffer.from(text, "utf8");
  const encoding = encodingOf(format);
  const bytes = Buffer.from(text, encoding);
  // Buffer.from() skips invalid input, so the string is validated by encoding the bytes again.
  const written = bytes.toString(encoding);
  const isSame = encoding === "hex" ? written === text.toLowerCase() : written === text;
  if (isSame) return bytes;
  throw conversionFailureError(`Input is not a valid ${format} string`, "");
}

/**
 * Decodes an integer of 1, 2, 4 or 8 bytes or, if `type` is double, a floating-point number of 4 or
 * 8 bytes.
 */
export function binaryToNumber(
  { bytes }: Binary,
  { byteOrder = "little", type }: BinaryConversionOptions & { readonly type: number },
): number | bigint | Double {
  const { length } = bytes;
  const isDouble = type === 1;
  const isKnown = isDouble ? length === 4 || length === 8 : [1, 2, 4, 8].includes(length);
  if (!isKnown) {
    const text = "Failed to convert BinData to a number";
    throw conversionFailureError(text, ` because of invalid length: ${length}`);
  }
  const ordered = byteOrder === "big" ? reversed(bytes) : bytes;
  if (isDouble) return new Double(length === 4 ? ordered.readFloatLE() : ordered.readDoubleLE());
  return length === 8 ? ordered.readBigInt64LE() : ordered.readIntLE(0, length);
}
