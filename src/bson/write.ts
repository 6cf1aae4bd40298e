/** Writes BSON element by element, from decoded values or from the bytes of other documents. */
import { CronosError } from "../base/errors.ts";
import { countCpuWorkForBytes, countCpuWork } from "../base/work-meter.ts";
import { int32At } from "./read.ts";
import type { ElementCursor, RawValue } from "./read.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  bsonTypes,
  Code,
  DbPointer,
  Decimal128,
  Double,
  isArray,
  isDocument,
  isInt32,
  ObjectId,
  Timestamp,
  bsonTypeOf,
} from "./types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "./types.ts";

const FIRST_BYTES = 512;
const OLD_BINARY = 2;
const SHORT_TEXT = 24;
/** A loop copies this many bytes faster than subarray() and set(). */
const SHORT_COPY_BYTES = 32;
const DIGIT_ZERO = 0x30;

/**
 * A reusable builder of BSON documents. Fields written between begin…() and end() go into a nested
 * document or array. The caller owns the buffer that finish() returns.
 */
export class BsonWriter {
  #bytes: Buffer = Buffer.allocUnsafe(FIRST_BYTES);
  #at = 4;
  /** The start offsets of the documents and arrays that are still open. */
  readonly #open: number[] = [0];

  /** Bytes written so far. */
  get length(): number {
    return this.#at;
  }

  /** Writes a field with its value. */
  field(name: string, value: BsonValue): void {
    this.#header(bsonTypeOf(value), name);
    this.#value(value);
  }

  /**
   * Writes an array element. The index is written digit by digit, because String() would dominate
   * the cost.
   */
  item(index: number, value: BsonValue): void {
    this.#itemHeader(bsonTypeOf(value), index);
    this.#value(value);
  }

  /** Writes an array element with a value that is in BSON already. */
  rawItem(index: number, value: RawValue): void {
    this.#itemHeader(value.type, index);
    this.#copy(value.bytes, value.at, value.end);
  }

  #itemHeader(type: number, index: number): void {
    let digits = 1;
    for (let next = 10; next <= index; next *= 10) digits++;
    this.#reserve(digits + 2);
    const bytes = this.#bytes;
    bytes[this.#at] = type;
    for (let at = this.#at + digits, left = index; at > this.#at; at--) {
      const rest = (left / 10) | 0;
      bytes[at] = DIGIT_ZERO + left - 10 * rest;
      left = rest;
    }
    bytes[this.#at + digits + 1] = 0;
    this.#at += digits + 2;
  }

  /** Writes a field with a value that is in BSON already. */
  rawField(name: string, value: RawValue): void {
    this.#header(value.type, name);
    this.#copy(value.bytes, value.at, value.end);
  }

  /** Copies an element of another document with its name. */
  element({ bytes, nameAt, end }: ElementCursor): void {
    this.#copy(bytes, nameAt - 1, end);
  }

  /** Copies consecutive encoded elements, from offset `at` to `end` (exclusive). */
  elements(bytes: Buffer, at: number, end: number): void {
    this.#copy(bytes, at, end);
  }

  /** Begins a document as the value of a field. */
  beginDocument(name: string): void {
    this.#header(bsonTypes.document, name);
    this.#begin();
  }

  /** Begins an array; its elements have the names "0", "1" and so on. */
  beginArray(name: string): void {
    this.#header(bsonTypes.array, name);
    this.#begin();
  }

  /** Ends the document or array that was begun last. */
  end(): void {
    this.#reserve(1);
    this.#bytes[this.#at++] = 0;
    const at = this.#open.pop() as number;
    this.#bytes.writeInt32LE(this.#at - at, at);
  }

  /** Ends the whole document and returns it; the writer can begin another one. */
  finish(): Buffer {
    this.end();
    countCpuWorkForBytes(this.#at);
    // Copy a small document, which would waste most of the buffer. A large document takes the
    // buffer over.
    const isSmall = 2 * this.#at < this.#bytes.length;
    const result = isSmall ? copyOfStart(this.#bytes, this.#at) : this.#bytes.subarray(0, this.#at);
    if (!isSmall) this.#bytes = Buffer.allocUnsafe(FIRST_BYTES);
    this.#at = 4;
    this.#open.push(0);
    return result;
  }

  /** Discards the unfinished document. */
  reset(): void {
    this.#at = 4;
    this.#open.length = 0;
    this.#open.push(0);
  }

  #begin(): void {
    this.#open.push(this.#at);
    this.#reserve(4);
    this.#at += 4;
  }

  #header(type: number, name: string): void {
    this.#reserve(3 * name.length + 2);
    this.#bytes[this.#at++] = type;
    if (!this.#shortText(name)) {
      checkName(name);
      this.#at += this.#bytes.write(name, this.#at, "utf8");
    }
    this.#bytes[this.#at++] = 0;
  }

  /**
   * Writes short ASCII text without zero bytes in a loop, which is faster than Buffer.write().
   * Returns false for any other text. The caller must have reserved the space.
   */
  #shortText(text: string): boolean {
    const { length } = text;
    if (length > SHORT_TEXT) return false;
    const bytes = this.#bytes;
    const start = this.#at;
    for (let each = 0; each < length; each++) {
      const code = text.charCodeAt(each);
      if (code > 0x7f || code === 0) return false;
      bytes[start + each] = code;
    }
    this.#at = start + length;
    return true;
  }

  #value(value: BsonValue): void {
    switch (typeof value) {
      case "number":
        if (isInt32(value)) this.#int32(value);
        else this.#double(value);
        return;
      case "string":
        this.#text(value);
        return;
      case "boolean":
        this.#reserve(1);
        this.#bytes[this.#at++] = value ? 1 : 0;
        return;
      case "bigint":
        this.#int64(value);
        return;
      default:
        if (value !== null) this.#object(value);
    }
  }

  #object(value: Exclude<BsonValue, null | number | string | boolean | bigint>): void {
    if (isDocument(value)) this.#document(value);
    else if (isArray(value)) this.#array(value);
    else if (value instanceof ObjectId) this.#hex(value.hex);
    else if (value instanceof BsonDate) this.#int64(BigInt(value.ms));
    else if (value instanceof Double) this.#double(value.value);
    else if (value instanceof Decimal128) this.#copy(value.bytes, 0, 16);
    else if (value instanceof Binary) this.#binary(value);
    else if (value instanceof Timestamp) this.#timestamp(value);
    else if (value instanceof BsonRegex) this.#regex(value);
    else if (value instanceof BsonSymbol) this.#text(value.text);
    else if (value instanceof Code) this.#code(value);
    else if (value instanceof DbPointer) {
      this.#text(value.collection);
      this.#hex(value.id.hex);
    }
  }

  #document(document: BsonDocument): void {
    countCpuWork(2 * document.size);
    this.#begin();
    for (const [name, value] of document) this.field(name, value);
    this.end();
  }

  #array(array: BsonArray): void {
    countCpuWork(array.length);
    this.#begin();
    for (let at = 0; at < array.length; at++) this.item(at, array[at] as BsonValue);
    this.end();
  }

  #int32(value: number): void {
    this.#reserve(4);
    this.#at = this.#bytes.writeInt32LE(value, this.#at);
  }

  #int64(value: bigint): void {
    this.#reserve(8);
    this.#at = this.#bytes.writeBigInt64LE(value, this.#at);
  }

  #double(value: number): void {
    this.#reserve(8);
    this.#at = this.#bytes.writeDoubleLE(value, this.#at);
  }

  #text(text: string): void {
    this.#reserve(3 * text.length + 5);
    const start = this.#at;
    this.#at += 4;
    if (!this.#shortText(text)) this.#at += this.#bytes.write(text, this.#at, "utf8");
    this.#bytes[this.#at++] = 0;
    this.#bytes.writeInt32LE(this.#at - start - 4, start);
  }

  #hex(hex: string): void {
    this.#reserve(12);
    this.#at += this.#bytes.write(hex, this.#at, "hex");
  }

  #binary({ subtype, bytes }: Binary): void {
    const isOld = subtype === OLD_BINARY;
    this.#int32(bytes.length + (isOld ? 4 : 0));
    this.#reserve(1);
    this.#bytes[this.#at++] = subtype;
    if (isOld) this.#int32(bytes.length);
    this.#copy(bytes, 0, bytes.length);
  }

  #timestamp({ seconds, increment }: Timestamp): void {
    this.#reserve(8);
    this.#bytes.writeUInt32LE(increment, this.#at);
    this.#at = this.#bytes.writeUInt32LE(seconds, this.#at + 4);
  }

  #regex({ pattern, options }: BsonRegex): void {
    for (const text of [pattern, options]) {
      checkName(text);
      this.#reserve(3 * text.length + 1);
      this.#at += this.#bytes.write(text, this.#at, "utf8");
      this.#bytes[this.#at++] = 0;
    }
  }

  #code({ code, scope }: Code): void {
    if (scope === undefined) {
      this.#text(code);
      return;
    }
    const at = this.#at;
    this.#int32(0);
    this.#text(code);
    this.#document(scope);
    this.#bytes.writeInt32LE(this.#at - at, at);
  }

  #copy(bytes: Uint8Array, at: number, end: number): void {
    this.#reserve(end - at);
    if (end - at <= SHORT_COPY_BYTES) {
      const into = this.#bytes;
      let to = this.#at;
      for (let from = at; from < end; from++) into[to++] = bytes[from] as number;
      this.#at = to;
      return;
    }
    this.#bytes.set(at === 0 && end === bytes.length ? bytes : bytes.subarray(at, end), this.#at);
    this.#at += end - at;
  }

  #reserve(bytes: number): void {
    const needed = this.#at + bytes;
    if (needed <= this.#bytes.length) return;
    const larger = Buffer.allocUnsafe(Math.max(needed, 2 * this.#bytes.length));
    this.#bytes.copy(larger, 0, 0, this.#at);
    this.#bytes = larger;
  }
}

function copyOfStart(bytes: Buffer, length: number): Buffer {
  const copy = Buffer.allocUnsafe(length);
  if (length > SHORT_COPY_BYTES) bytes.copy(copy, 0, 0, length);
  else for (let at = 0; at < length; at++) copy[at] = bytes[at] as number;
  return copy;
}

/**
 * Rejects a zero byte in a field name or regular expression, because BSON would truncate the text
 * there.
 */
function checkName(name: string): void {
  if (!name.includes("\0")) return;
  const shown = JSON.stringify(name.slice(0, 100));
  throw new CronosError("INVALID_ARGUMENT", `Name ${shown} must not contain a zero byte`);
}

/** The writer that is shared by the synchronous functions below. */
const shared = new BsonWriter();

/** Encodes a document as BSON. */
export function encodeDocument(document: BsonDocument): Buffer {
  return buildBsonDocument((writer) => {
    for (const [name, value] of document) writer.field(name, value);
  });
}

/**
 * Returns the document that `write` builds. The writer is shared, so `write` must not call this
 * function, encodeDocument() or encodeValue().
 */
export function buildBsonDocument(write: (writer: BsonWriter) => void): Buffer {
  try {
    write(shared);
    return shared.finish();
  } catch (error) {
    shared.reset();
    throw error;
  }
}

/** Encodes a single value, for functions that expect a `RawValue`. */
export function encodeValue(value: BsonValue): RawValue {
  const bytes = buildBsonDocument((writer) => writer.field("", value));
  return { bytes, type: bytes[4] as number, at: 6, end: int32At(bytes, 0) - 1 };
}
