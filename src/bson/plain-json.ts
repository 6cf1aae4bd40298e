/**
 * A fast path that converts simple JSON bytes directly to BSON. It handles most documents in less
 * than half the time of the full parser. For escapes, names that start with "$", unquoted names and
 * syntax errors it returns undefined, and the caller falls back to extended-json.ts. Both produce
 * the same result for input that both accept.
 */
import { parseJsonNumber } from "./json-parser.ts";
import { bsonTypes, Double, isInt32 } from "./types.ts";
import type { BsonValue } from "./types.ts";

/** The maximum input size of the fast path. Longer input goes to the full parser. */
const TEXT_BYTES_MAX = 64 * 1024;
/** The maximum ratio of BSON size to JSON size. The worst case is "[]," in a long array. */
const GROWTH_MAX = 6;
const DEPTH_MAX = 32;
const NAMES_MAX = 64;
/** Integers with at most this many digits always fit in an int32. */
const INT32_DIGITS = 9;

const quote = 0x22;
const comma = 0x2c;
const minus = 0x2d;
const colon = 0x3a;
const openBracket = 0x5b;
const backslash = 0x5c;
const closeBracket = 0x5d;
const openBrace = 0x7b;
const closeBrace = 0x7d;
const dollar = 0x24;
const zero = 0x30;
const nine = 0x39;

const plainNumber = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

/** Converts valid UTF-8 JSON to a BSON document. Returns undefined if the full parser is needed. */
export function simpleJsonToBson(text: Buffer): Buffer | undefined {
  return text.length > TEXT_BYTES_MAX ? undefined : converter.document(text);
}

class JsonToBsonConverter {
  #text: Buffer = Buffer.alloc(0);
  /** The read position in the JSON text. `#to` is the write position in the BSON output. */
  #at = 0;
  #to = 0;
  #bytes: Buffer = Buffer.alloc(0);
  #depth = 0;
  /**
   * A stack with the output offsets of the field names of all open objects, to detect duplicates.
   */
  readonly #names: number[] = [];

  document(text: Buffer): Buffer | undefined {
    const bytesMax = (text.length + 1) * GROWTH_MAX;
    if (this.#bytes.length < bytesMax) this.#bytes = Buffer.allocUnsafeSlow(2 * bytesMax);
    this.#text = text;
    this.#at = 0;
    this.#to = 0;
    this.#depth = 0;
    this.#names.length = 0;
    if (this.#peek() !== openBrace || !this.#object()) return undefined;
    this.#peek();
    return this.#at < text.length ? undefined : Buffer.from(this.#bytes.subarray(0, this.#to));
  }

  /** Skips white space and returns the next byte without consuming it. */
  #peek(): number | undefined {
    const text = this.#text;
    for (;;) {
      const byte = text[this.#at];
      const isBlank = byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
      if (!isBlank) return byte;
      this.#at++;
    }
  }

  /**
   * Converts an object. Like the other conversion methods, it returns false if the full parser is
   * needed.
   */
  #object(): boolean {
    if (++this.#depth > DEPTH_MAX) return false;
    const names = this.#names;
    const start = this.#to;
    const first = names.length;
    this.#to += 4;
    this.#at++;
    let next = this.#peek();
    while (next !== closeBrace) {
      if (next !== quote || this.#text[this.#at + 1] === dollar) return false;
      const typeAt = this.#to++;
      const nameAt = this.#to;
      if (!this.#characters()) return false;
      this.#bytes[this.#to++] = 0;
      if (names.length - first >= NAMES_MAX || this.#isDuplicateName(first, nameAt)) return false;
      names.push(nameAt);
      if (this.#peek() !== colon) return false;
      this.#at++;
      if (!this.#value(typeAt)) return false;
      next = this.#peek();
      if (next === comma) {
        this.#at++;
        next = this.#peek();
        if (next === closeBrace) return false;
      } else if (next !== closeBrace) return false;
    }
    names.length = first;
    return this.#end(start);
  }

  #array(): boolean {
    if (++this.#depth > DEPTH_MAX) return false;
    const start = this.#to;
    this.#to += 4;
    this.#at++;
    let next = this.#peek();
    for (let index = 0; next !== closeBracket; index++) {
      const typeAt = this.#to++;
      this.#digits(index);
      if (!this.#value(typeAt)) return false;
      next = this.#peek();
      if (next === comma) {
        this.#at++;
        if (this.#peek() === closeBracket) return false;
      } else if (next !== closeBracket) return false;
    }
    return this.#end(start);
  }

  #end(start: number): boolean {
    this.#depth--;
    this.#at++;
    this.#bytes[this.#to++] = 0;
    this.#int32At(start, this.#to - start);
    return true;
  }

  /** Returns whether the name at `nameAt` duplicates an earlier name in the current object. */
  #isDuplicateName(first: number, nameAt: number): boolean {
    const bytes = this.#bytes;
    const names = this.#names;
    for (let each = first; each < names.length; each++) {
      let other = names[each] as number;
      let at = nameAt;
      while (bytes[at] === bytes[other]) {
        if (bytes[at] === 0) return true;
        at++;
        other++;
      }
    }
    return false;
  }

  /** Copies the contents of a quoted string to the output. */
  #characters(): boolean {
    const text = this.#text;
    const bytes = this.#bytes;
    let at = this.#at + 1;
    let to = this.#to;
    for (;;) {
      const byte = text[at++];
      if (byte === quote) break;
      // Give up at the end of the input, at a control character or at an escape.
      if (byte === undefined || byte < 0x20 || byte === backslash) return false;
      bytes[to++] = byte;
    }
    this.#at = at;
    this.#to = to;
    return true;
  }

  #value(typeAt: number): boolean {
    const bytes = this.#bytes;
    switch (this.#peek()) {
      case quote: {
        const start = this.#to;
        this.#to += 4;
        if (!this.#characters()) return false;
        bytes[typeAt] = bsonTypes.string;
        bytes[this.#to++] = 0;
        this.#int32At(start, this.#to - start - 4);
        return true;
      }
      case openBrace:
        bytes[typeAt] = bsonTypes.document;
        return this.#object();
      case openBracket:
        bytes[typeAt] = bsonTypes.array;
        return this.#array();
      case 0x74:
        return this.#word("true", typeAt, 1);
      case 0x66:
        return this.#word("false", typeAt, 0);
      case 0x6e:
        return this.#word("null", typeAt, undefined);
      default:
        return this.#number(typeAt);
    }
  }

  #word(word: string, typeAt: number, value: number | undefined): boolean {
    for (let each = 0; each < word.length; each++) {
      if (this.#text[this.#at++] !== word.charCodeAt(each)) return false;
    }
    this.#bytes[typeAt] = value === undefined ? bsonTypes.null : bsonTypes.boolean;
    if (value !== undefined) this.#bytes[this.#to++] = value;
    return true;
  }

  #number(typeAt: number): boolean {
    const text = this.#text;
    const start = this.#at;
    const isNegative = text[start] === minus;
    const first = isNegative ? start + 1 : start;
    let at = first;
    let value = 0;
    let byte = text[at];
    while (byte !== undefined && byte >= zero && byte <= nine) {
      value = value * 10 + byte - zero;
      byte = text[++at];
    }
    const digits = at - first;
    // A decimal point or an exponent means that the number is not an int32.
    const isMore = byte === 0x2e || byte === 0x65 || byte === 0x45;
    const isShort = digits > 0 && digits <= INT32_DIGITS && (digits === 1 || text[first] !== zero);
    if (isMore || !isShort || (isNegative && value === 0)) return this.#longNumber(typeAt);
    this.#at = at;
    this.#bytes[typeAt] = bsonTypes.int32;
    this.#int32At(this.#to, isNegative ? -value : value);
    this.#to += 4;
    return true;
  }

  #longNumber(typeAt: number): boolean {
    const text = this.#text;
    let end = this.#at;
    for (let byte = text[end]; byte !== undefined && isNumberByte(byte);) byte = text[++end];
    const digits = text.toString("latin1", this.#at, end);
    if (!plainNumber.test(digits)) return false;
    this.#at = end;
    this.#writeNumber(typeAt, parseJsonNumber(digits));
    return true;
  }

  #writeNumber(typeAt: number, value: BsonValue): void {
    const bytes = this.#bytes;
    if (typeof value === "bigint") {
      bytes[typeAt] = bsonTypes.int64;
      this.#to = bytes.writeBigInt64LE(value, this.#to);
    } else if (typeof value === "number" && isInt32(value)) {
      bytes[typeAt] = bsonTypes.int32;
      this.#int32At(this.#to, value);
      this.#to += 4;
    } else {
      bytes[typeAt] = bsonTypes.double;
      const double = value instanceof Double ? value.value : (value as number);
      this.#to = bytes.writeDoubleLE(double, this.#to);
    }
  }

  /** Writes an array index as an element name. */
  #digits(index: number): void {
    const bytes = this.#bytes;
    if (index < 10) bytes[this.#to++] = zero + index;
    else this.#to += bytes.write(String(index), this.#to, "latin1");
    bytes[this.#to++] = 0;
  }

  #int32At(at: number, value: number): void {
    const bytes = this.#bytes;
    bytes[at] = value;
    bytes[at + 1] = value >> 8;
    bytes[at + 2] = value >> 16;
    bytes[at + 3] = value >> 24;
  }
}

function isNumberByte(byte: number): boolean {
  if (byte >= zero && byte <= nine) return true;
  return byte === minus || byte === 0x2b || byte === 0x2e || byte === 0x65 || byte === 0x45;
}

/** A single instance is enough, because each conversion is synchronous. */
const converter = new JsonToBsonConverter();
