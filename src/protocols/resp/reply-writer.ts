/**
 * Encodes replies in RESP2 or RESP3, consecutively in one buffer.
 *
 *   +simple  -error  :integer  $bulk  *array                              both versions
 *   _null  %map  ~set  ,double  #boolean  (big number  =verbatim  >push   RESP3 only
 *
 * In RESP2, a map is written as an array of keys and values, a double or big number as a bulk
 * string, a boolean as 1 or 0, and a push as an array.
 *
 * The memory comes from a slab that the writers of a listener use one at a time. A writer acquires
 * the slab when it writes its first byte, and returns the unused rest in take(). If a writer holds
 * the slab while it waits, the next writer gets a new slab.
 */

/** The size of a slab, which many small replies share. */
const SLAB_BYTES = 64 * 1024;
/** A slab with less free space than this is not reused. */
const SLAB_REST_BYTES_MIN = 1024;
/** An upper bound for the size of a header or number: a sign, 20 digits, CRLF and a margin. */
const HEADER_BYTES_MAX = 32;
/** Values up to this length are copied byte by byte, which is faster than a native call. */
const SHORT_BYTES_MAX = 24;
/**
 * The byte-by-byte limit for slices. It is higher because the native call also needs a new view.
 */
const ROW_BYTES_MAX = 96;

const CR = 0x0d;
const LF = 0x0a;
const ZERO = 0x30;
const none = Buffer.alloc(0);

export type RespVersion = 2 | 3;

/** A reply as plain data. Strings are UTF-8, undefined is null, and objects are maps. */
export type ReplyValue = Scalar | readonly ReplyValue[] | ReplyMap | ReplyFields;
export type ReplyMap = ReadonlyMap<Scalar, ReplyValue>;
type Scalar = string | Uint8Array | number | bigint | boolean | null | undefined;

export interface ReplyFields {
  readonly [name: string]: ReplyValue;
}

/** A shared buffer that reply writers use one at a time. */
export class SharedReplyBuffer {
  #buffer: Buffer = none;
  #used = 0;

  /** Returns the free part of the slab, or a new slab if the current one is in use or full. */
  acquire(): { readonly buffer: Buffer; readonly from: number } {
    const slab = { buffer: this.#buffer, from: this.#used };
    this.#buffer = none;
    if (slab.buffer.length - slab.from >= SLAB_REST_BYTES_MIN) return slab;
    return { buffer: Buffer.allocUnsafeSlow(SLAB_BYTES), from: 0 };
  }

  /** Releases a slab whose first `used` bytes must not be written to any more. */
  release(buffer: Buffer, used: number): void {
    if (buffer.length !== SLAB_BYTES) return;
    this.#buffer = buffer;
    this.#used = used;
  }
}

const okBytes = Buffer.from("+OK\r\n");
const pongBytes = Buffer.from("+PONG\r\n");
const queuedBytes = Buffer.from("+QUEUED\r\n");
const null2Bytes = Buffer.from("$-1\r\n");
const null3Bytes = Buffer.from("_\r\n");
const nullArrayBytes = Buffer.from("*-1\r\n");

export class ReplyWriter {
  version: RespVersion = 2;
  /** The number of error replies written so far. */
  errors = 0;
  /** The offset of the last push in the buffer, or -1 if there is none. */
  pushedAt = -1;
  /** Called with each error. */
  onError: ((text: string) => void) | undefined;
  readonly #slab: SharedReplyBuffer;
  #buffer: Buffer = none;
  #start = 0;
  #at = 0;

  constructor(slab: SharedReplyBuffer = new SharedReplyBuffer()) {
    this.#slab = slab;
  }

  /** The number of bytes written since take(). It can be passed to rewind(). */
  get length(): number {
    return this.#at - this.#start;
  }

  /** Discards everything after the first `length` bytes. */
  rewind(length: number): void {
    this.#at = this.#start + length;
    if (this.pushedAt >= length) this.pushedAt = -1;
  }

  /** Like rewind(), but moves the remaining bytes so that they do not keep a large buffer alive. */
  truncate(length: number): void {
    this.rewind(length);
    const kept = this.take();
    if (kept !== undefined) this.raw(kept);
  }

  /** Returns the bytes written since the last call, or undefined if there are none. */
  take(): Buffer | undefined {
    const { length } = this;
    const buffer = this.#buffer;
    if (buffer.length === 0) return undefined;
    const bytes = length === 0 ? undefined : buffer.subarray(this.#start, this.#at);
    this.#slab.release(buffer, this.#at);
    this.#buffer = none;
    this.#start = 0;
    this.#at = 0;
    this.pushedAt = -1;
    return bytes;
  }

  /** Works like take(), but lends the bytes to `read`, so that their memory is used again. */
  lend<T>(read: (bytes: Buffer, start: number, end: number) => T): T {
    const buffer = this.#buffer;
    const start = this.#start;
    const end = this.#at;
    this.rewind(0);
    if (buffer.length > SLAB_BYTES) this.take();
    return read(buffer, start, end);
  }

  ok(): void {
    this.#constant(okBytes);
  }

  pong(): void {
    this.#constant(pongBytes);
  }

  queued(): void {
    this.#constant(queuedBytes);
  }

  /** Writes a simple string, which must not contain a line break. */
  simple(text: string): void {
    this.#line("+", text);
  }

  /** Writes an error, which must start with its upper-case prefix. Line breaks become spaces. */
  error(text: string): void {
    this.errors++;
    this.onError?.(text);
    this.#line("-", text.replaceAll(/[\r\n]+/g, " "));
  }

  integer(value: number | bigint): void {
    const number = Number(value);
    if (number >= 0 && number < 0x7fffffff) this.#header(0x3a, number | 0);
    else this.#line(":", String(value));
  }

  /** Writes a bulk string. */
  bulk(bytes: Uint8Array): void {
    const { length } = bytes;
    this.#header(0x24, length);
    this.#reserve(length + 2);
    const buffer = this.#buffer;
    let at = this.#at;
    if (length <= SHORT_BYTES_MAX) {
      for (let index = 0; index < length; index++) buffer[at++] = bytes[index] as number;
    } else {
      buffer.set(bytes, at);
      at += length;
    }
    buffer[at] = CR;
    buffer[at + 1] = LF;
    this.#at = at + 2;
  }

  /**
   * Writes `bytes` from offset `from` as a bulk string, without allocating a view for short values.
   */
  bulkFrom(bytes: Uint8Array, from: number): void {
    const length = bytes.length - from;
    if (length > ROW_BYTES_MAX) {
      this.bulk(bytes.subarray(from));
      return;
    }
    this.#header(0x24, length);
    this.#reserve(length + 2);
    const buffer = this.#buffer;
    let at = this.#at;
    for (let index = from; index < bytes.length; index++) buffer[at++] = bytes[index] as number;
    buffer[at] = CR;
    buffer[at + 1] = LF;
    this.#at = at + 2;
  }

  /** Writes a string as a UTF-8 bulk string. */
  text(text: string): void {
    const length = Buffer.byteLength(text);
    this.#header(0x24, length);
    this.#reserve(length + 2);
    this.#at += this.#buffer.write(text, this.#at, length, "utf8");
    this.#end();
  }

  /** Writes a binary string (one character per byte) as a bulk string. */
  binary(text: string): void {
    const { length } = text;
    this.#header(0x24, length);
    this.#reserve(length + 2);
    const buffer = this.#buffer;
    const at = this.#at;
    if (length > SHORT_BYTES_MAX) buffer.write(text, at, length, "latin1");
    else for (let index = 0; index < length; index++) buffer[at + index] = text.charCodeAt(index);
    this.#at = at + length;
    this.#end();
  }

  /** Writes `bytes` as a bulk string, or null if they are undefined. */
  bulkOrNull(bytes: Uint8Array | undefined): void {
    if (bytes === undefined) this.null();
    else this.bulk(bytes);
  }

  null(): void {
    this.#constant(this.version === 3 ? null3Bytes : null2Bytes);
  }

  /** Writes a null array, which RESP2 distinguishes from a null string. */
  nullArray(): void {
    this.#constant(this.version === 3 ? null3Bytes : nullArrayBytes);
  }

  /** Starts an array. The caller must then write `length` elements. */
  array(length: number): void {
    this.#header(0x2a, length);
  }

  /** Starts a map. The caller must then write `pairs` keys and values, alternating. */
  map(pairs: number): void {
    if (this.version === 3) this.#header(0x25, pairs);
    else this.#header(0x2a, 2 * pairs);
  }

  /** Starts a set. The caller must then write `length` distinct elements. */
  set(length: number): void {
    this.#header(this.version === 3 ? 0x7e : 0x2a, length);
  }

  /** Starts a push message. The caller must then write `length` elements. */
  push(length: number): void {
    this.pushedAt = this.length;
    this.#header(this.version === 3 ? 0x3e : 0x2a, length);
  }

  double(value: number, text = formatRedisDouble(value)): void {
    if (this.version === 3) this.#line(",", text);
    else this.binary(text);
  }

  boolean(value: boolean): void {
    if (this.version === 3) this.#line("#", value ? "t" : "f");
    else this.integer(value ? 1 : 0);
  }

  bigNumber(value: bigint): void {
    if (this.version === 3) this.#line("(", String(value));
    else this.binary(String(value));
  }

  /** Writes a verbatim string, tagged as plain text or Markdown. */
  verbatim(text: string, format: "txt" | "mkd" = "txt"): void {
    if (this.version === 2) {
      this.text(text);
      return;
    }
    const body = `${format}:${text}`;
    this.#line("=", String(Buffer.byteLength(body)));
    this.raw(Buffer.from(body));
    this.#reserve(2);
    this.#end();
  }

  /** Writes a value of any depth. Hot paths call the method for their type instead. */
  value(value: ReplyValue): void {
    if (value === null || value === undefined) this.null();
    else if (typeof value === "string") this.text(value);
    else if (typeof value === "boolean") this.boolean(value);
    else if (typeof value === "number" && !Number.isInteger(value)) this.double(value);
    else if (typeof value !== "object") this.integer(value);
    else if (ArrayBuffer.isView(value)) this.bulk(value);
    else if (Array.isArray(value)) {
      this.array(value.length);
      for (const item of value) this.value(item);
    } else {
      const isMap = Symbol.iterator in value;
      const entries = isMap ? [...(value as ReplyMap)] : Object.entries(value);
      this.map(entries.length);
      for (const [name, item] of entries) {
        this.value(name);
        this.value(item);
      }
    }
  }

  /** Writes an array of binary strings. */
  binaries(texts: readonly string[]): void {
    this.array(texts.length);
    for (const text of texts) this.binary(text);
  }

  /** Appends bytes that are already encoded as RESP. */
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  #constant(bytes: Buffer): void {
    const { length } = bytes;
    this.#reserve(length);
    const buffer = this.#buffer;
    let at = this.#at;
    for (let index = 0; index < length; index++) buffer[at++] = bytes[index] as number;
    this.#at = at;
  }

  #line(type: string, text: string): void {
    const line = `${type}${text}\r\n`;
    const length = Buffer.byteLength(line);
    this.#reserve(length);
    this.#at += this.#buffer.write(line, this.#at, length, "utf8");
  }

  /** Writes a type byte, an unsigned 32-bit number in decimal, and CRLF. */
  #header(type: number, value: number): void {
    this.#reserve(HEADER_BYTES_MAX);
    const buffer = this.#buffer;
    let at = this.#at;
    buffer[at++] = type;
    for (let rest = value; rest >= 10; rest = (rest / 10) >>> 0) at++;
    for (let rest = value, to = at++; to > this.#at; rest = (rest / 10) >>> 0) {
      buffer[to--] = ZERO + (rest % 10);
    }
    buffer[at] = CR;
    buffer[at + 1] = LF;
    this.#at = at + 2;
  }

  #end(): void {
    this.#buffer[this.#at] = CR;
    this.#buffer[this.#at + 1] = LF;
    this.#at += 2;
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes > this.#buffer.length) this.#grow(bytes);
  }

  #grow(bytes: number): void {
    if (this.#buffer.length === 0) {
      const { buffer, from } = this.#slab.acquire();
      this.#buffer = buffer;
      this.#start = from;
      this.#at = from;
      if (from + bytes <= buffer.length) return;
    }
    const { length } = this;
    // One large value gets no spare room, which would count as used memory until it is sent.
    const buffer = Buffer.allocUnsafeSlow(2 * length + bytes + SLAB_BYTES);
    this.#buffer.copy(buffer, 0, this.#start, this.#at);
    this.#buffer = buffer;
    this.#start = 0;
    this.#at = length;
  }
}

/** Formats a double as Redis does. */
export function formatRedisDouble(value: number): string {
  if (Number.isNaN(value)) return "nan";
  if (value === Number.POSITIVE_INFINITY) return "inf";
  if (value === Number.NEGATIVE_INFINITY) return "-inf";
  return Object.is(value, -0) ? "-0" : String(value);
}
