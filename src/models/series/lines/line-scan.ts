/**
 * The full line protocol scanner. It finds the boundaries of a line's parts and reports syntax
 * errors with the messages of InfluxDB 1.x. It handles every line, and is the fallback for the
 * faster parser in fast-line-parser.ts.
 *
 *   measurement[,tag=value…] field=value[,field=value…] [timestamp]
 *
 * As in 1.x, there are two escaping rules. Lines and fields skip a backslash together with the next
 * byte, whereas series keys check whether the previous byte is a backslash.
 */
import { unescapeName, unescapeTag } from "./line-text.ts";
import { percentDecodeName, percentEncodedKeyPrefix } from "./series-key.ts";

export const asciiCodes = {
  tab: 9,
  newline: 10,
  return: 13,
  space: 32,
  quote: 34,
  hash: 35,
  percent: 37,
  plus: 43,
  comma: 44,
  minus: 45,
  dot: 46,
  zero: 48,
  nine: 57,
  equals: 61,
  upperE: 69,
  upperF: 70,
  upperT: 84,
  backslash: 92,
  lowerE: 101,
  lowerF: 102,
  lowerI: 105,
  lowerT: 116,
  lowerU: 117,
} as const;

/** A range of bytes within a line. */
export interface ByteSpan {
  readonly start: number;
  readonly end: number;
}

/** The positions of a tag's key and value in a line. */
export interface TagByteRanges {
  readonly key: ByteSpan;
  readonly value: ByteSpan;
}

/** The positions of the parts of a line. */
export interface LineByteRanges {
  /** The series key: the measurement and tags, still escaped. */
  readonly key: ByteSpan;
  /** Whether the key is percent-encoded (see series-key.ts). */
  readonly isEncoded: boolean;
  readonly measurement: ByteSpan;
  readonly tags: readonly TagByteRanges[];
  readonly fields: ByteSpan;
  /** The timestamp, which is an empty range if the line has none. */
  readonly time: ByteSpan;
}

/** The maximum combined length of a series key and a field name. */
export const SERIES_FIELD_KEY_BYTES_MAX = 65_535;
/** The maximum number of fields in a line, which equals the limit for a measurement. */
export const LINE_FIELDS_MAX = 65_535;
/** The length of the separator that InfluxDB 1.x puts between a series key and a field name. */
const FIELD_SEPARATOR_BYTES = 4;
/** Integers longer than this need a range check. */
const INTEGER_BYTES_SAFE = 18;
/** The number of digits of the largest signed 64-bit integer. */
const INTEGER_DIGITS_MAX = 19;
const UNSIGNED_MAX = String(2n ** 64n - 1n);
/** Floats longer than this need a range check. */
const FLOAT_BYTES_SAFE = 26;

/** Returns the position of the newline that ends the line at `start`, or `end` if there is none. */
export function endOfLine(bytes: Buffer, start: number, end: number): number {
  const newline = bytes.indexOf(asciiCodes.newline, start);
  const first = newline < 0 || newline > end ? end : newline;
  if (first - start > SERIES_FIELD_KEY_BYTES_MAX) {
    // For very long lines, native searches are much faster than the loop below.
    const line = bytes.subarray(start, first);
    const mayContinue = line.includes(asciiCodes.quote) || line.at(-1) === asciiCodes.backslash;
    if (first === end || !mayContinue) return first;
  }
  let isQuoted = false;
  let isAfterKey = false;
  let equals = 0;
  let commas = 0;
  for (let i = start; i < end; i++) {
    switch (bytes[i]) {
      case asciiCodes.backslash:
        if (i + 2 < end) i++;
        break;
      case asciiCodes.space:
        isAfterKey = true;
        break;
      case asciiCodes.equals:
        if (isAfterKey && !isQuoted) equals++;
        break;
      case asciiCodes.comma:
        if (isAfterKey && !isQuoted) commas++;
        break;
      case asciiCodes.quote:
        if (isAfterKey && equals > commas) isQuoted = !isQuoted;
        break;
      case asciiCodes.newline:
        if (!isQuoted) return i;
        break;
      default:
    }
  }
  return end;
}

/** Returns the end of a line without its line terminator. `next` is the result of endOfLine(). */
export function endOfLineContent(bytes: Buffer, start: number, next: number): number {
  // A quoted or escaped newline does not end a line, but is ignored if it is the last byte.
  const end = next > start && bytes[next - 1] === asciiCodes.newline ? next - 1 : next;
  // Strip the carriage return of a Windows line ending.
  return end > start && bytes[end - 1] === asciiCodes.return ? end - 1 : end;
}

/** Returns the position of the first byte at or after `start` that is not whitespace. */
export function skipWhitespace(bytes: Buffer, start: number, end: number): number {
  let i = start;
  for (; i < end; i++) {
    const code = bytes[i];
    if (code !== asciiCodes.space && code !== asciiCodes.tab && code !== 0) break;
  }
  return i;
}

/**
 * Returns the parts of a line, or an error message. The range must exclude leading whitespace and
 * the newline.
 */
export function scanLine(bytes: Buffer, start: number, end: number): LineByteRanges | string {
  const isEncoded = bytes[start] === asciiCodes.comma && bytes[start + 1] === asciiCodes.percent;
  const key = scanKey(bytes, isEncoded ? start + percentEncodedKeyPrefix.length : start, end);
  if (typeof key === "string") return key;
  if (hasDuplicate(bytes, key.tags, isEncoded)) return "duplicate tags";
  const keyBytes = key.end - start;
  if (keyBytes > SERIES_FIELD_KEY_BYTES_MAX) return keyTooLong(keyBytes);
  const fieldsStart = skipWhitespace(bytes, key.end, end);
  const fieldsEnd = scanFields(bytes, fieldsStart, end);
  if (typeof fieldsEnd === "string") return fieldsEnd;
  const fields = { start: fieldsStart, end: fieldsEnd };
  const fault = checkFieldKeys(bytes, keyBytes, fields);
  if (fault !== undefined) return fault;
  const time = scanTime(bytes, skipWhitespace(bytes, fieldsEnd, end), end);
  if (typeof time === "string") return time;
  return { key: { start, end: key.end }, isEncoded, ...key, fields, time };
}

interface KeyParts {
  readonly end: number;
  readonly measurement: ByteSpan;
  readonly tags: readonly TagByteRanges[];
}

function scanKey(bytes: Buffer, start: number, end: number): KeyParts | string {
  if (start >= end || bytes[start] === asciiCodes.comma) return "missing measurement";
  let i = start + 1;
  for (; ; i++) {
    if (i >= end) return "missing fields";
    if (bytes[i - 1] === asciiCodes.backslash) continue;
    if (bytes[i] === asciiCodes.comma || bytes[i] === asciiCodes.space) break;
  }
  const measurement = { start, end: i };
  const tags: TagByteRanges[] = [];
  while (bytes[i] === asciiCodes.comma) {
    const tag = scanTag(bytes, i + 1, end);
    if (typeof tag === "string") return tag;
    tags.push(tag);
    i = tag.value.end;
    // Stop early: the key will be rejected as too long, and may have millions of further tags.
    if (i - start > SERIES_FIELD_KEY_BYTES_MAX)
      return { end: endOfKey(bytes, i, end), measurement, tags: [] };
  }
  return { end: i, measurement, tags };
}

/** Returns the position of the first unescaped space at or after `from`. */
function endOfKey(bytes: Buffer, from: number, end: number): number {
  let i = from;
  while (i < end && (bytes[i] !== asciiCodes.space || bytes[i - 1] === asciiCodes.backslash)) i++;
  return i;
}

function scanTag(bytes: Buffer, start: number, end: number): TagByteRanges | string {
  const first = start < end ? bytes[start] : asciiCodes.space;
  if (first === asciiCodes.space || first === asciiCodes.comma || first === asciiCodes.equals) {
    return "missing tag key";
  }
  let i = start + 1;
  for (; ; i++) {
    if (i >= end) return "missing tag value";
    if (bytes[i - 1] === asciiCodes.backslash) continue;
    if (bytes[i] === asciiCodes.space || bytes[i] === asciiCodes.comma) return "missing tag value";
    if (bytes[i] === asciiCodes.equals) break;
  }
  const key = { start, end: i };
  const valueStart = i + 1;
  if (valueStart >= end) return "missing tag value";
  if (bytes[valueStart] === asciiCodes.comma || bytes[valueStart] === asciiCodes.space) {
    return "missing tag value";
  }
  for (i = valueStart + 1; ; i++) {
    if (i >= end) return "missing fields";
    if (bytes[i - 1] === asciiCodes.backslash) continue;
    if (bytes[i] === asciiCodes.equals) return "invalid tag format";
    if (bytes[i] === asciiCodes.comma || bytes[i] === asciiCodes.space) break;
  }
  return { key, value: { start: valueStart, end: i } };
}

function hasDuplicate(bytes: Buffer, tags: readonly TagByteRanges[], isEncoded: boolean): boolean {
  if (isEncoded) {
    const keys = keyTexts(bytes, tags).map((key) => percentDecodeName(unescapeTag(key)));
    return new Set(keys).size < tags.length;
  }
  let before = "";
  for (const [place, { key }] of tags.entries()) {
    const text = binaryStringAt(bytes, key.start, key.end);
    // Ascending keys, which clients should send, cannot repeat.
    if (place > 0 && text <= before) return new Set(keyTexts(bytes, tags)).size < tags.length;
    before = text;
  }
  return false;
}

function keyTexts(bytes: Buffer, tags: readonly TagByteRanges[]): string[] {
  return tags.map(({ key }) => binaryStringAt(bytes, key.start, key.end));
}

/** Returns the end position of the fields, or an error message. */
function scanFields(bytes: Buffer, start: number, end: number): number | string {
  let isQuoted = false;
  let equals = 0;
  let commas = 0;
  let i = start;
  while (i < end) {
    const code = bytes[i];
    if (code === asciiCodes.backslash && i + 1 < end) {
      i += 2;
      continue;
    }
    if (code === asciiCodes.quote && equals > commas) {
      isQuoted = !isQuoted;
    } else if (code === asciiCodes.equals && !isQuoted) {
      if (++equals > LINE_FIELDS_MAX) return `too many fields: expected at most ${LINE_FIELDS_MAX}`;
      const value = scanBareValue(bytes, i, end);
      if (typeof value === "string") return value;
      if (value > i) {
        i = value;
        continue;
      }
    } else if (code === asciiCodes.comma && !isQuoted) {
      commas++;
    } else if (code === asciiCodes.space && !isQuoted) {
      break;
    }
    i++;
  }
  if (isQuoted) return "unbalanced quotes";
  return equals === 0 || commas !== equals - 1 ? "invalid field format" : i;
}

/**
 * Returns the end of the number or boolean after the equals sign at `at`, or an error message.
 * Returns `at` if the value is a string.
 */
function scanBareValue(bytes: Buffer, at: number, end: number): number | string {
  const before = bytes[at - 1];
  const isKeyMissing = before === asciiCodes.space || before === asciiCodes.comma;
  if (isKeyMissing && bytes[at - 2] !== asciiCodes.backslash) return "missing field key";
  const first = at + 1 < end ? (bytes[at + 1] as number) : asciiCodes.space;
  if (first === asciiCodes.space || first === asciiCodes.comma) return "missing field value";
  if (first === asciiCodes.quote) return at;
  return startsNumber(first) ? scanNumber(bytes, at + 1, end) : scanBoolean(bytes, at + 1, end);
}

/** Matches digits, "." and "-", and also N and n so that NaN is reported as an invalid number. */
function startsNumber(code: number): boolean {
  return isNumeric(code) || code === asciiCodes.minus || code === 78 || code === 110;
}

function isNumeric(code: number): boolean {
  return (code >= asciiCodes.zero && code <= asciiCodes.nine) || code === asciiCodes.dot;
}

const invalidNumber = "invalid number";

/** Returns the end position of a number, or an error message. */
export function scanNumber(bytes: Buffer, start: number, end: number): number | string {
  let i = bytes[start] === asciiCodes.minus ? start + 1 : start;
  let digits = 0;
  let suffix = 0;
  let hasDot = false;
  let hasExponent = false;
  for (; i < end; i++) {
    const code = bytes[i] as number;
    if (code === asciiCodes.comma || code === asciiCodes.space) break;
    if ((code === asciiCodes.lowerI || code === asciiCodes.lowerU) && i > start && suffix === 0) {
      suffix = code;
    } else if (code === asciiCodes.dot) {
      if (hasDot) return invalidNumber;
      hasDot = true;
    } else if ((code === asciiCodes.lowerE || code === asciiCodes.upperE) && i > start) {
      hasExponent = true;
      digits++;
    } else if (code === asciiCodes.plus || code === asciiCodes.minus) {
      const before = bytes[i - 1];
      if (before !== asciiCodes.lowerE && before !== asciiCodes.upperE) return invalidNumber;
      digits++;
    } else if (isNumeric(code)) {
      digits++;
    } else {
      return invalidNumber;
    }
  }
  if (digits === 0) return invalidNumber;
  if (suffix !== 0) {
    if (hasDot || hasExponent || bytes[i - 1] !== suffix) return invalidNumber;
    if (suffix === asciiCodes.lowerU) return checkUnsigned(bytes, start, i);
    return i - 1 - start > INTEGER_BYTES_SAFE ? checkInteger(bytes, start, i) : i;
  }
  const isUnsure = hasExponent || i - start > FLOAT_BYTES_SAFE;
  return isUnsure && !Number.isFinite(Number(binaryStringAt(bytes, start, i)))
    ? "invalid float"
    : i;
}

/** Checks the range of a signed integer. `end` is the position after the suffix i. */
function checkInteger(bytes: Buffer, start: number, end: number): number | string {
  const text = binaryStringAt(bytes, start, end - 1);
  // Check the length first, because parsing a million digits would take minutes.
  const digits = text.replace(/^-?0*/, "").length;
  if (digits < INTEGER_DIGITS_MAX) return end;
  const isFit = digits === INTEGER_DIGITS_MAX && BigInt.asIntN(64, BigInt(text)) === BigInt(text);
  if (isFit) return end;
  const reason = `strconv.ParseInt: parsing ${JSON.stringify(text)}: value out of range`;
  return `unable to parse integer ${text}: ${reason}`;
}

/** Checks the range of an unsigned integer. `end` is the position after the suffix u. */
function checkUnsigned(bytes: Buffer, start: number, end: number): number | string {
  if (bytes[start] === asciiCodes.minus) return invalidNumber;
  if (end - 1 - start < UNSIGNED_MAX.length) return end;
  const text = binaryStringAt(bytes, start, end - 1);
  const digits = text.replace(/^0*/, "");
  if ((digits.length - UNSIGNED_MAX.length || (digits > UNSIGNED_MAX ? 1 : 0)) <= 0) return end;
  const reason = `strconv.ParseUint: parsing ${JSON.stringify(text)}: value out of range`;
  return `unable to parse unsigned ${text}: ${reason}`;
}

const booleans: ReadonlySet<string> = new Set([
  "t",
  "true",
  "T",
  "True",
  "TRUE",
  "f",
  "false",
  "F",
  "False",
  "FALSE",
]);
const BOOLEAN_BYTES_MAX = 5;

function scanBoolean(bytes: Buffer, start: number, end: number): number | string {
  let i = start;
  while (i < end && bytes[i] !== asciiCodes.comma && bytes[i] !== asciiCodes.space) i++;
  const isKnown = i - start <= BOOLEAN_BYTES_MAX && booleans.has(binaryStringAt(bytes, start, i));
  return isKnown ? i : "invalid boolean";
}

function checkFieldKeys(bytes: Buffer, keyBytes: number, fields: ByteSpan): string | undefined {
  for (let at = fields.start; at < fields.end;) {
    const keyEnd = endOfFieldKey(bytes, at, fields.end);
    // An escaped equals sign is part of the name, which can leave the field without a value.
    if (keyEnd + 1 >= fields.end) {
      return `invalid value: field-key=${bytes.toString("utf8", at, keyEnd)}`;
    }
    const size = keyBytes + FIELD_SEPARATOR_BYTES + keyEnd - at;
    if (size > SERIES_FIELD_KEY_BYTES_MAX) return keyTooLong(size);
    at = endOfFieldValue(bytes, keyEnd + 1, fields.end) + 1;
  }
  return undefined;
}

function keyTooLong(size: number): string {
  return `max key length exceeded: ${size} > ${SERIES_FIELD_KEY_BYTES_MAX}`;
}

/** Returns the position of the equals sign that ends the field name at `start`. */
export function endOfFieldKey(bytes: Buffer, start: number, end: number): number {
  let i = start;
  while (i < end && !(bytes[i] === asciiCodes.equals && bytes[i - 1] !== asciiCodes.backslash)) i++;
  return i;
}

/** Returns the position of the comma that ends a field value, or `end`. */
export function endOfFieldValue(bytes: Buffer, start: number, end: number): number {
  let isQuoted = false;
  for (let i = start; i < end; i++) {
    const code = bytes[i];
    if (code === asciiCodes.backslash) {
      const next = i + 1 < end ? bytes[i + 1] : 0;
      if (next === asciiCodes.quote || next === asciiCodes.backslash) i++;
    } else if (code === asciiCodes.quote) {
      isQuoted = !isQuoted;
    } else if (code === asciiCodes.comma && !isQuoted) {
      return i;
    }
  }
  return end;
}

function scanTime(bytes: Buffer, start: number, end: number): ByteSpan | string {
  let i = start;
  if (i < end && bytes[i] === asciiCodes.minus) i++;
  for (; i < end && bytes[i] !== asciiCodes.space; i++) {
    const code = bytes[i] as number;
    if (code < asciiCodes.zero || code > asciiCodes.nine) return "bad timestamp";
  }
  return { start, end: i };
}

/** Returns whether the range contains only spaces. */
export function isBlank(bytes: Buffer, start: number, end: number): boolean {
  for (let i = start; i < end; i++) if (bytes[i] !== asciiCodes.space) return false;
  return true;
}

/** Returns the unescaped measurement name of a line, as a binary string. */
export function parseMeasurementName(
  bytes: Buffer,
  { measurement, isEncoded }: LineByteRanges,
): string {
  const name = unescapeName(binaryStringAt(bytes, measurement.start, measurement.end));
  return isEncoded ? percentDecodeName(name) : name;
}

/** Returns a range of bytes as a binary string. */
export function binaryStringAt(bytes: Buffer, start: number, end: number): string {
  return bytes.toString("latin1", start, end);
}
