/**
 * Parses and prints MongoDB's Extended JSON, version 2.
 *
 *            relaxed, for people            canonical, which keeps every type
 *   int32    5                              {"$numberInt": "5"}
 *   int64    5                              {"$numberLong": "5"}
 *   double   5.0                            {"$numberDouble": "5.0"}
 *   date     {"$date": "2024-01-31T…Z"}     {"$date": {"$numberLong": "1706702400000"}}
 *
 * All other types have a single form; see printRare(). The parser accepts both modes and version 1.
 */
import { ChunkedText } from "../base/chunked-text.ts";
import { CronosError } from "../base/errors.ts";
import type { Steps } from "../base/steps.ts";
import { printDecimal } from "./decimal-text.ts";
import { JsonParser } from "./json-parser.ts";
import { ElementCursor, int32At, readValue } from "./read.ts";
import type { RawValue } from "./read.ts";
import { readExtendedJsonType } from "./typed-json.ts";
import {
  Binary,
  BsonRegex,
  BsonSymbol,
  bsonTypes,
  Code,
  DbPointer,
  Decimal128,
  isDocument,
  Timestamp,
} from "./types.ts";
import type { BsonDocument, BsonValue, BsonSingleton } from "./types.ts";
import { encodeDocument, encodeValue } from "./write.ts";

export interface ExtendedJsonParseOptions {
  /** The label of the input in error messages, such as "Filter". */
  readonly what?: string;
  /** In a query {"$regex": …, "$options": …} is an operator, except in an array. */
  readonly isQuery?: boolean;
  /** The number of the input's first line, for error messages. Default: 1. */
  readonly line?: number;
}

/** Parses any value. Throws INVALID_ARGUMENT with the position and what was expected there. */
export function parseExtendedJson(text: string, options: ExtendedJsonParseOptions = {}): BsonValue {
  return extendedJsonParser(text, options).parse();
}

export function extendedJsonParser(
  text: string,
  { what = "Value", isQuery = false, line }: ExtendedJsonParseOptions,
): JsonParser {
  return new JsonParser(text, { what, line }, (object, isElement) => {
    return readExtendedJsonType(object, isQuery && !isElement);
  });
}

/** Parses Extended JSON, and throws INVALID_ARGUMENT unless the value is a document. */
export function parseExtendedDocument(
  text: string,
  options: ExtendedJsonParseOptions = {},
): BsonDocument {
  const { what = "Document" } = options;
  return requireJsonDocument(parseExtendedJson(text, { ...options, what }), what);
}

export function* parseExtendedDocumentInSteps(
  text: string,
  options: ExtendedJsonParseOptions & { readonly what: string },
): Steps<BsonDocument> {
  return requireJsonDocument(yield* extendedJsonParser(text, options).parseInSteps(), options.what);
}

export function requireJsonDocument(value: BsonValue, what: string): BsonDocument {
  if (isDocument(value)) return value;
  const message = `${what} must be an object, such as {"name": "Ann"}: it is another value`;
  throw new CronosError("INVALID_ARGUMENT", message);
}

export interface JsonStyle {
  /** Whether to print canonical instead of relaxed Extended JSON. */
  readonly isCanonical?: boolean;
  /** Whether to print a space after each comma and colon. Default: false. */
  readonly isSpaced?: boolean;
  /** Whether to print a top-level ObjectId `_id` as a plain hexadecimal string. */
  readonly hasBareId?: boolean;
}

/** The separators and flags that are derived from a `JsonStyle`. */
interface PrintFormat {
  readonly comma: string;
  readonly colon: string;
  readonly isCanonical: boolean;
  readonly hasBareId: boolean;
}

function printFormatOf(style: JsonStyle): PrintFormat {
  const { isCanonical = false, isSpaced = false, hasBareId = false } = style;
  return { comma: isSpaced ? ", " : ",", colon: isSpaced ? ": " : ":", isCanonical, hasBareId };
}

/** Prints a document, given either as BSON bytes or decoded, as Extended JSON. */
export function printExtendedJson(document: Buffer | BsonDocument, style: JsonStyle = {}): string {
  const bytes = isDocument(document as BsonDocument)
    ? encodeDocument(document as BsonDocument)
    : (document as Buffer);
  const marks = printFormatOf(style);
  if (!marks.hasBareId) return printDocument(bytes, 0, marks);
  const elements = new ElementCursor(bytes);
  const inner = { ...marks, hasBareId: false };
  let text = "{";
  while (elements.next()) {
    if (text.length > 1) text += marks.comma;
    const isBare = elements.type === bsonTypes.objectId && elements.isNamed(idName);
    const value = isBare ? hexOf(elements) : printValue(elements, inner);
    text += quoted(bytes, elements.nameAt, elements.nameEnd) + marks.colon + value;
  }
  return `${text}}`;
}

/** Prints any BSON value as Extended JSON. */
export function printExtendedValue(value: BsonValue, style: JsonStyle = {}): string {
  return printValue(encodeValue(value), printFormatOf(style));
}

const STEP_BYTES = 32 * 1024;

/** Prints the same text as the functions above, in steps. Small parts use those functions. */
export class ExtendedJsonPrinter extends ChunkedText {
  readonly #style: JsonStyle;
  readonly #marks: PrintFormat;
  readonly #stepBytes: number;

  constructor(style: JsonStyle, stepBytes = STEP_BYTES) {
    super();
    this.#style = style;
    this.#marks = printFormatOf(style);
    this.#stepBytes = stepBytes;
  }

  *addDocuments(documents: readonly Buffer[], separator = ","): Steps<void> {
    let before = "";
    for (const bytes of documents) {
      if (bytes.length > this.#stepBytes) {
        this.add(before);
        const raw = { bytes, type: bsonTypes.document, at: 0, end: bytes.length };
        yield* this.#addMembers(raw, this.#marks.hasBareId);
      } else if (this.add(before + printExtendedJson(bytes, this.#style))) yield;
      before = separator;
    }
  }

  *addValue(raw: RawValue): Steps<void> {
    const { type } = raw;
    if (type === bsonTypes.string) yield* this.#addString(raw);
    else if (type === bsonTypes.document || type === bsonTypes.array) yield* this.#addMembers(raw);
    else if (this.add(printValue(raw, this.#marks))) yield;
  }

  *#addMembers({ bytes, type, at }: RawValue, hasBareId = false): Steps<void> {
    const marks = this.#marks;
    const isList = type === bsonTypes.array;
    const elements = new ElementCursor(bytes, at);
    this.add(isList ? "[" : "{");
    for (let before = ""; elements.next(); before = marks.comma) {
      if (!isList) before += quoted(bytes, elements.nameAt, elements.nameEnd) + marks.colon;
      const isBare = hasBareId && elements.type === bsonTypes.objectId && elements.isNamed(idName);
      if (!isBare && elements.end - elements.at > this.#stepBytes) {
        this.add(before);
        yield* this.addValue(elements);
      } else if (this.add(before + (isBare ? hexOf(elements) : printValue(elements, marks)))) yield;
    }
    this.add(isList ? "]" : "}");
  }

  *#addString({ bytes, at, end }: RawValue): Steps<void> {
    this.add('"');
    for (let from = at + 4; from < end - 1;) {
      let to = Math.min(from + this.#stepBytes, end - 1);
      // A piece must not end before a continuation byte of UTF-8.
      while (((bytes[to] as number) & 0xc0) === 0x80) to++;
      if (this.add(quoted(bytes, from, to).slice(1, -1))) yield;
      from = to;
    }
    this.add('"');
  }
}

export function* printExtendedJsonInSteps(
  document: Buffer,
  style: JsonStyle,
): Steps<string | Buffer> {
  if (document.length <= STEP_BYTES) return printExtendedJson(document, style);
  const printer = new ExtendedJsonPrinter(style);
  yield* printer.addDocuments([document]);
  return printer.finish();
}

const idName = Buffer.from("_id");
const SHORT_TEXT = 24;

/** Converts UTF-8 bytes to a JSON string, with a fast path for short text that needs no escapes. */
function quoted(bytes: Buffer, at: number, end: number): string {
  if (end - at > SHORT_TEXT) return JSON.stringify(bytes.toString("utf8", at, end));
  let text = '"';
  for (let each = at; each < end; each++) {
    const byte = bytes[each] as number;
    if (byte < 0x20 || byte > 0x7e || byte === 0x22 || byte === 0x5c) {
      return JSON.stringify(bytes.toString("utf8", at, end));
    }
    text += String.fromCharCode(byte);
  }
  return `${text}"`;
}

function printDocument(bytes: Buffer, at: number, marks: PrintFormat): string {
  const elements = new ElementCursor(bytes, at);
  let text = "{";
  while (elements.next()) {
    if (text.length > 1) text += marks.comma;
    text += quoted(bytes, elements.nameAt, elements.nameEnd) + marks.colon;
    text += printValue(elements, marks);
  }
  return `${text}}`;
}

function printArray(bytes: Buffer, at: number, marks: PrintFormat): string {
  const elements = new ElementCursor(bytes, at);
  let text = "[";
  while (elements.next()) {
    if (text.length > 1) text += marks.comma;
    text += printValue(elements, marks);
  }
  return `${text}]`;
}

function printValue(raw: RawValue, marks: PrintFormat): string {
  const { bytes, type, at, end } = raw;
  const { isCanonical } = marks;
  switch (type) {
    case bsonTypes.string:
      return quoted(bytes, at + 4, end - 1);
    case bsonTypes.int32: {
      const text = String(int32At(bytes, at));
      return isCanonical ? wrapped("$numberInt", `"${text}"`, marks) : text;
    }
    case bsonTypes.document:
      return printDocument(bytes, at, marks);
    case bsonTypes.array:
      return printArray(bytes, at, marks);
    case bsonTypes.boolean:
      return bytes[at] === 0 ? "false" : "true";
    case bsonTypes.null:
      return "null";
    case bsonTypes.double: {
      const value = bytes.readDoubleLE(at);
      const text = doubleText(value);
      const isPlain = !isCanonical && Number.isFinite(value);
      return isPlain ? text : wrapped("$numberDouble", `"${text}"`, marks);
    }
    case bsonTypes.int64: {
      const text = String(bytes.readBigInt64LE(at));
      return isCanonical ? wrapped("$numberLong", `"${text}"`, marks) : text;
    }
    case bsonTypes.objectId:
      return wrapped("$oid", hexOf(raw), marks);
    case bsonTypes.date:
      return wrapped("$date", dateText(bytes.readBigInt64LE(at), marks), marks);
    default:
      return printRare(readValue(raw), marks);
  }
}

function wrapped(name: string, value: string, { colon }: PrintFormat): string {
  return `{"${name}"${colon}${value}}`;
}

function hexOf({ bytes, at, end }: RawValue): string {
  return `"${bytes.toString("hex", at, end)}"`;
}

/** Formats a double so that it is never parsed back as an integer: 5 becomes "5.0". */
function doubleText(value: number): string {
  if (Number.isInteger(value) && Math.abs(value) < 1e21) {
    if (Object.is(value, -0)) return "-0.0";
    // Print the exact digits like MongoDB's drivers. JavaScript would pad large numbers with zeros.
    return `${Number.isSafeInteger(value) ? value : BigInt(value)}.0`;
  }
  return String(value);
}

const lastYearEnd = BigInt(Date.UTC(10_000, 0));

/**
 * Formats a date. The specification allows ISO 8601 only in relaxed mode, for the years 1970 to
 * 9999.
 */
function dateText(ms: bigint, marks: PrintFormat): string {
  if (marks.isCanonical || ms < 0n || ms >= lastYearEnd) {
    return wrapped("$numberLong", `"${ms}"`, marks);
  }
  return `"${new Date(Number(ms)).toISOString().replace(".000Z", "Z")}"`;
}

function printRare(value: BsonValue, marks: PrintFormat): string {
  const { comma, colon } = marks;
  const text = (plain: string): string => JSON.stringify(plain);
  if (value instanceof Decimal128) {
    return wrapped("$numberDecimal", text(printDecimal(value)), marks);
  }
  if (value instanceof Binary) {
    const base64 = `"base64"${colon}"${value.bytes.toString("base64")}"`;
    const subtype = value.subtype.toString(16).padStart(2, "0");
    return wrapped("$binary", `{${base64}${comma}"subType"${colon}"${subtype}"}`, marks);
  }
  if (value instanceof Timestamp) {
    const { seconds, increment } = value;
    return wrapped("$timestamp", `{"t"${colon}${seconds}${comma}"i"${colon}${increment}}`, marks);
  }
  if (value instanceof BsonRegex) {
    const pattern = `"pattern"${colon}${text(value.pattern)}`;
    const both = `{${pattern}${comma}"options"${colon}${text(value.options)}}`;
    return wrapped("$regularExpression", both, marks);
  }
  if (value instanceof Code) {
    if (value.scope === undefined) return wrapped("$code", text(value.code), marks);
    const scope = printDocument(encodeDocument(value.scope), 0, marks);
    return `{"$code"${colon}${text(value.code)}${comma}"$scope"${colon}${scope}}`;
  }
  if (value instanceof BsonSymbol) return wrapped("$symbol", text(value.text), marks);
  if (value instanceof DbPointer) {
    const id = wrapped("$oid", text(value.id.hex), marks);
    const both = `{"$ref"${colon}${text(value.collection)}${comma}"$id"${colon}${id}}`;
    return wrapped("$dbPointer", both, marks);
  }
  const { name } = value as BsonSingleton;
  return wrapped(`$${name}`, name === "undefined" ? "true" : "1", marks);
}
