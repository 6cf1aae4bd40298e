/**
 * Reads BSON documents in place, decoding only the values that are needed.
 *
 *   document   i32 total length, elements, 00
 *   element    type, name, 00, value
 *
 * Integers are little-endian. Every function except validateBsonDocument() assumes a valid
 * document.
 */
import { CronosError } from "../base/errors.ts";
import { forEachInSteps } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import { countCpuWorkForBytes, countCpuWork } from "../base/work-meter.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  bsonTypes,
  Code,
  DbPointer,
  Decimal128,
  toBsonDouble,
  maxKey,
  minKey,
  ObjectId,
  Timestamp,
  undefinedValue,
} from "./types.ts";
import type { BsonDocument, BsonValue } from "./types.ts";

/** Deepest nesting of documents and arrays that is accepted. */
export const BSON_DEPTH_MAX = 200;

const SHORTEST_DOCUMENT = 5;
const OBJECT_ID_BYTES = 12;

/** An undecoded BSON value: its type, and its bytes from `at` to `end` (exclusive). */
export interface RawValue {
  readonly bytes: Buffer;
  readonly type: number;
  readonly at: number;
  readonly end: number;
}

/**
 * A cursor over the elements of a document or array. Its fields describe the current element and
 * are overwritten by next().
 */
export class ElementCursor implements RawValue {
  readonly bytes: Buffer;
  type = 0;
  /** The offset of the element's name. `nameEnd` is the offset of the terminating zero byte. */
  nameAt = 0;
  nameEnd = 0;
  at = 0;
  end: number;

  /** `at` is where the document begins. */
  constructor(bytes: Buffer, at = 0) {
    this.bytes = bytes;
    this.end = at + 4;
  }

  /** Moves to the next element. Returns false at the end of the document. */
  next(): boolean {
    const { bytes } = this;
    let at = this.end;
    const type = bytes[at] as number;
    if (type === 0) return false;
    this.type = type;
    this.nameAt = ++at;
    while (bytes[at] !== 0) at++;
    this.nameEnd = at;
    this.at = ++at;
    this.end = endOfValue(bytes, type, at);
    return true;
  }

  get name(): string {
    return nameAt(this.bytes, this.nameAt, this.nameEnd);
  }

  get value(): BsonValue {
    return readValue(this);
  }

  /** Returns whether the element has this name, given as UTF-8. */
  isNamed(name: Uint8Array): boolean {
    const { nameAt: start } = this;
    const { length } = name;
    if (this.nameEnd - start !== length) return false;
    const { bytes } = this;
    for (let at = 0; at < length; at++) if (bytes[start + at] !== name[at]) return false;
    return true;
  }

  /** Returns a reference to the current value that stays valid after next(). */
  toRawValue(): RawValue {
    const { bytes, type, at, end } = this;
    return { bytes, type, at, end };
  }
}

const SHORT_NAME_BYTES = 16;

/**
 * Decodes a field name. Most names are short ASCII, for which a loop is faster than a native call.
 */
function nameAt(bytes: Buffer, at: number, end: number): string {
  if (end - at > SHORT_NAME_BYTES) return bytes.toString("utf8", at, end);
  let name = "";
  for (let each = at; each < end; each++) {
    const byte = bytes[each] as number;
    if (byte > 0x7f) return bytes.toString("utf8", at, end);
    name += String.fromCharCode(byte);
  }
  return name;
}

/** Finds the element with the UTF-8 `name` in the document that starts at `at`. */
export function findElement(
  bytes: Buffer,
  at: number,
  name: Uint8Array,
): ElementCursor | undefined {
  const elements = new ElementCursor(bytes, at);
  while (elements.next()) if (elements.isNamed(name)) return elements;
  return undefined;
}

/** Decodes one top-level field. Returns undefined if the document lacks the field. */
export function readField(bytes: Buffer, name: string): BsonValue | undefined {
  const found = findElement(bytes, 0, Buffer.from(name, "utf8"));
  return found === undefined ? undefined : readValue(found);
}

/** Decodes the document at `at`. If a field name is repeated, the last value wins. */
export function readDocument(bytes: Buffer, at = 0): BsonDocument {
  const document = new Map<string, BsonValue>();
  const elements = new ElementCursor(bytes, at);
  while (elements.next()) document.set(elements.name, readValue(elements));
  countCpuWork(4 + 4 * document.size);
  return document;
}

/** Decodes the array at `at` in stored order, ignoring the element names. */
export function readArray(bytes: Buffer, at: number): BsonValue[] {
  const array: BsonValue[] = [];
  const elements = new ElementCursor(bytes, at);
  while (elements.next()) array.push(readValue(elements));
  countCpuWork(1 + array.length);
  return array;
}

/** Decodes a value. The result shares no memory with the input. */
export function readValue({ bytes, type, at, end }: RawValue): BsonValue {
  switch (type) {
    case bsonTypes.double:
      return toBsonDouble(bytes.readDoubleLE(at));
    case bsonTypes.string:
      countCpuWorkForBytes(end - at);
      return bytes.toString("utf8", at + 4, end - 1);
    case bsonTypes.document:
      return readDocument(bytes, at);
    case bsonTypes.array:
      return readArray(bytes, at);
    case bsonTypes.boolean:
      return bytes[at] !== 0;
    case bsonTypes.null:
      return null;
    case bsonTypes.int32:
      return int32At(bytes, at);
    case bsonTypes.int64:
      return bytes.readBigInt64LE(at);
    case bsonTypes.date:
      return new BsonDate(int64NumberAt(bytes, at));
    case bsonTypes.objectId:
      return new ObjectId(bytes.toString("hex", at, end));
    default:
      return readRareValue({ bytes, type, at, end });
  }
}

function readRareValue({ bytes, type, at, end }: RawValue): BsonValue {
  switch (type) {
    case bsonTypes.binary:
      return readBinary({ bytes, type, at, end });
    case bsonTypes.decimal128:
      return new Decimal128(Buffer.from(bytes.subarray(at, end)));
    case bsonTypes.timestamp:
      return new Timestamp(bytes.readUInt32LE(at + 4), bytes.readUInt32LE(at));
    case bsonTypes.regex: {
      const middle = bytes.indexOf(0, at);
      const options = bytes.toString("utf8", middle + 1, end - 1);
      return new BsonRegex(bytes.toString("utf8", at, middle), options);
    }
    case bsonTypes.dbPointer: {
      const idAt = end - OBJECT_ID_BYTES;
      const id = new ObjectId(bytes.toString("hex", idAt, end));
      return new DbPointer(bytes.toString("utf8", at + 4, idAt - 1), id);
    }
    case bsonTypes.code:
      return new Code(bytes.toString("utf8", at + 4, end - 1));
    case bsonTypes.symbol:
      return new BsonSymbol(bytes.toString("utf8", at + 4, end - 1));
    case bsonTypes.codeWithScope: {
      const scopeAt = at + 8 + int32At(bytes, at + 4);
      const code = bytes.toString("utf8", at + 8, scopeAt - 1);
      return new Code(code, readDocument(bytes, scopeAt));
    }
    case bsonTypes.minKey:
      return minKey;
    case bsonTypes.maxKey:
      return maxKey;
    default:
      return undefinedValue;
  }
}

/** The deprecated binary subtype 2, which stores its length twice. */
const OLD_BINARY = 2;

function readBinary({ bytes, at, end }: RawValue): Binary {
  const subtype = bytes[at + 4] as number;
  const from = subtype === OLD_BINARY ? at + 9 : at + 5;
  return new Binary(subtype, Buffer.from(bytes.subarray(from, end)));
}

export function int32At(bytes: Buffer, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}

/** Reads an int64 as a number, which is exact up to 2^53. */
export function int64NumberAt(bytes: Buffer, at: number): number {
  return int32At(bytes, at + 4) * 0x100000000 + (int32At(bytes, at) >>> 0);
}

/** Returns the end offset of the value that starts at `at`. */
export function endOfValue(bytes: Buffer, type: number, at: number): number {
  switch (type) {
    case bsonTypes.int32:
      return at + 4;
    case bsonTypes.double:
    case bsonTypes.date:
    case bsonTypes.int64:
    case bsonTypes.timestamp:
      return at + 8;
    case bsonTypes.string:
    case bsonTypes.code:
    case bsonTypes.symbol:
      return at + 4 + int32At(bytes, at);
    case bsonTypes.document:
    case bsonTypes.array:
    case bsonTypes.codeWithScope:
      return at + int32At(bytes, at);
    case bsonTypes.objectId:
      return at + OBJECT_ID_BYTES;
    case bsonTypes.boolean:
      return at + 1;
    case bsonTypes.decimal128:
      return at + 16;
    case bsonTypes.binary:
      return at + 5 + int32At(bytes, at);
    case bsonTypes.dbPointer:
      return at + 4 + int32At(bytes, at) + OBJECT_ID_BYTES;
    case bsonTypes.regex:
      return bytes.indexOf(0, bytes.indexOf(0, at) + 1) + 1;
    default:
      return at;
  }
}

const knownTypes: ReadonlySet<number> = new Set(Object.values(bsonTypes));

/** The minimum size in bytes of each type that starts with a four-byte length. */
const sizedTypes: ReadonlyMap<number, number> = new Map([
  [bsonTypes.string, 5],
  [bsonTypes.code, 5],
  [bsonTypes.symbol, 5],
  [bsonTypes.document, SHORTEST_DOCUMENT],
  [bsonTypes.array, SHORTEST_DOCUMENT],
  [bsonTypes.codeWithScope, 14],
  [bsonTypes.binary, 5],
  [bsonTypes.dbPointer, 17],
]);

/**
 * Throws INVALID_ARGUMENT unless a valid document begins at `at` and ends at `end` or before.
 * Returns where it ends.
 */
export function validateBsonDocument(bytes: Buffer, at = 0, end = bytes.length): number {
  return checkNested(bytes, { at, end, depth: 1, later: undefined });
}

/** Works like validateBsonDocument(). Each document in a top-level array is a step of its own. */
export function* validateBsonDocumentInSteps(bytes: Buffer): Steps<void> {
  const later: Nested[] = [];
  checkNested(bytes, { at: 0, end: bytes.length, depth: 1, later });
  yield* forEachInSteps(later, (nested) => {
    checkInner(bytes, nested);
    return nested.end - nested.at;
  });
}

interface Nested {
  readonly at: number;
  readonly end: number;
  readonly depth: number;
  /** If set, the documents and arrays of the third level are added to it instead of checked. */
  readonly later: Nested[] | undefined;
}

function checkInner(bytes: Buffer, nested: Nested): void {
  if (checkNested(bytes, nested) !== nested.end)
    throw invalid("a document in it has a wrong length");
}

function checkNested(bytes: Buffer, { at, end, depth, later }: Nested): number {
  if (depth > BSON_DEPTH_MAX) throw invalid(`it is nested more than ${BSON_DEPTH_MAX} levels deep`);
  if (end - at < SHORTEST_DOCUMENT) throw invalid("it is truncated");
  const length = int32At(bytes, at);
  const last = at + length - 1;
  if (length < SHORTEST_DOCUMENT || last >= end) throw invalid(`its length is ${length}`);
  if (bytes[last] !== 0) throw invalid("its last byte is not 0");
  let next = at + 4;
  while (next < last) {
    const type = bytes[next] as number;
    const nameEnd = bytes.indexOf(0, next + 1);
    if (nameEnd < 0 || nameEnd >= last) throw invalid("a field name is not terminated");
    if (!knownTypes.has(type)) {
      throw invalid(`field ${nameAt(bytes, next + 1, nameEnd)} has the unknown type ${type}`);
    }
    next = checkValue(bytes, type, { at: nameEnd + 1, end: last, depth, later });
  }
  if (next !== last) throw invalid("its fields do not match its length");
  return last + 1;
}

function checkValue(bytes: Buffer, type: number, nested: Nested): number {
  const { at, end, depth, later } = nested;
  const shortest = sizedTypes.get(type);
  if (shortest !== undefined && (end - at < shortest || int32At(bytes, at) < 0)) {
    throw invalid("a value is truncated");
  }
  const isText = type === bsonTypes.string || type === bsonTypes.code || type === bsonTypes.symbol;
  if (isText && int32At(bytes, at) < 1) throw invalid("a string is not terminated");
  if (type === bsonTypes.regex) {
    const middle = bytes.indexOf(0, at);
    if (middle < 0 || middle >= end || bytes.indexOf(0, middle + 1) < 0) {
      throw invalid("a regular expression is not terminated");
    }
  }
  const after = endOfValue(bytes, type, at);
  if (after > end) throw invalid("a value is truncated");
  if (isText && bytes[after - 1] !== 0) throw invalid("a string is not terminated");
  if (type === bsonTypes.boolean && (bytes[at] as number) > 1) {
    throw invalid(`a boolean is ${bytes[at]}`);
  }
  if (type === bsonTypes.document || type === bsonTypes.array) {
    if (later !== undefined && depth === 2)
      later.push({ at, end: after, depth: 3, later: undefined });
    else checkInner(bytes, { at, end: after, depth: depth + 1, later });
  } else if (type === bsonTypes.codeWithScope) {
    checkScope(bytes, { at, end: after, depth, later: undefined });
  } else if (type === bsonTypes.binary && bytes[at + 4] === OLD_BINARY) {
    const inner = int32At(bytes, at) - 4;
    if (inner < 0 || int32At(bytes, at + 5) !== inner) throw invalid("binary data is truncated");
  }
  return after;
}

function checkScope(bytes: Buffer, { at, end, depth, later }: Nested): void {
  const scopeAt = at + 8 + int32At(bytes, at + 4);
  const isCut = scopeAt < at + 9 || scopeAt >= end || bytes[scopeAt - 1] !== 0;
  if (isCut || checkNested(bytes, { at: scopeAt, end, depth: depth + 1, later }) !== end) {
    throw invalid("code with a scope is truncated");
  }
}

function invalid(state: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Document is not valid BSON: ${state}`);
}
