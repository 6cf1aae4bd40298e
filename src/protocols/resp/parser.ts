/**
 * Parses RESP requests incrementally. A request is an array of bulk strings or an inline command:
 *
 *   *2\r\n$3\r\nGET\r\n$1\r\na\r\n      an array of bulk strings
 *   GET a\r\n                           inline: words, with "…" and '…' for words with spaces
 *
 * The parser is either between commands (#argumentsLeft < 0), before an argument's header
 * (#bulkLength < 0), or before an argument's bytes. This state carries over to the next chunk, so
 * only a partial header line is ever read twice.
 *
 * Arguments are views of the received chunks, and stay valid as long as they are referenced. Data
 * is copied only when it spans a chunk boundary.
 *
 * Invariant: memory is bounded by limits.queryBytes and by twice the received bytes, whatever
 * length a header declares.
 */
import { bufferView } from "../../base/buffer-view.ts";

export interface RequestLimits {
  /** The maximum number of arguments, including the command name. */
  readonly arguments: number;
  /** The maximum size of one argument. */
  readonly bulkBytes: number;
  /** The maximum size of an inline command or a header line. */
  readonly lineBytes: number;
  /** The maximum size of a whole command, and of the input buffered while a command runs. */
  readonly queryBytes: number;
  /** The label for error messages, if these are the limits before authentication. */
  readonly whose?: "unauthenticated";
}

/** The default limits. A larger argument would be useless, as an operation writes at most 32 MB. */
export const defaultRequestLimits: RequestLimits = Object.freeze({
  arguments: 1_048_576,
  bulkBytes: 32 * 1024 * 1024,
  lineBytes: 64 * 1024,
  queryBytes: 64 * 1024 * 1024,
});

/** The limits before authentication, which are the same as in Redis. */
export const unauthenticatedRequestLimits: RequestLimits = Object.freeze({
  ...defaultRequestLimits,
  arguments: 10,
  bulkBytes: 16 * 1024,
  whose: "unauthenticated",
});

/** A longer command is parsed, forwarded and compared with locks in time slices. */
export const ARGUMENTS_AT_ONCE_MAX = 8_192;

/** Thrown for malformed input. The server sends an error reply and closes the connection. */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
}

/** The heap that the view of one argument takes. */
const ARGUMENT_VIEW_BYTES = 100;

const CR = 0x0d;
const LF = 0x0a;
const SPACE = 0x20;
const ASTERISK = 0x2a;
const MINUS = 0x2d;
const DOLLAR = 0x24;
const ZERO = 0x30;
const NINE = 0x39;

/** The sentinel length of a header line that has not fully arrived. */
const incomplete = Number.NEGATIVE_INFINITY;
/** The maximum number of digits in a header's length. */
const digitsMax = 15;
const nothing = Buffer.alloc(0);
const noMemory = nothing.buffer;
const noArguments: readonly Buffer[] = [];

export class RequestParser {
  /** The current limits, which may be changed between commands. */
  limits: RequestLimits;
  #buffer: Buffer = nothing;
  /** The buffer's underlying memory and offset, cached to create views quickly. */
  #memory: ArrayBufferLike = noMemory;
  #offset = 0;
  /** The offset of the next byte to read. #end is the end of the received data. */
  #at = 0;
  #end = 0;
  /** Whether the parser allocated the buffer itself, and may therefore append after #end. */
  #owned = false;
  #argumentsLeft = -1;
  #bulkLength = -1;
  #commandBytes = 0;
  #argumentsAtPause = 0;
  #name: Buffer | undefined;
  #lastName: Buffer = nothing;
  #args: Buffer[] = [];

  constructor(limits: RequestLimits = defaultRequestLimits) {
    this.limits = limits;
  }

  /** The command name as the client sent it. It is valid after next() has returned true. */
  name: Buffer = nothing;
  /** The command's arguments, excluding the name. Each command gets a new array. */
  args: readonly Buffer[] = [];
  /** Whether next() has stopped within a long command, and continues it when it is called again. */
  wantsPause = false;

  /** The number of received bytes that have not been parsed yet. */
  get waitingBytes(): number {
    return this.#end - this.#at;
  }

  /** The approximate memory of the incomplete command, after next() has returned false. */
  get incompleteBytes(): number {
    return this.#commandBytes + this.#args.length * ARGUMENT_VIEW_BYTES + this.waitingBytes;
  }

  /** The number of bytes in the buffer, including the part that was already parsed. */
  get bufferedBytes(): number {
    return this.#end;
  }

  /**
   * Removes and returns the input after the last complete command, so that another parser can
   * resume.
   */
  takeRest(): Buffer {
    const rest = this.#buffer.subarray(this.#at, this.#end);
    // A forwarded connection keeps this parser for as long as it is open.
    this.#dropInput();
    if (this.#argumentsLeft < 0) return rest;
    const words = this.#name === undefined ? [] : [this.#name, ...this.#args];
    const read = words.map((word) => `$${word.length}\r\n${word.toString("latin1")}\r\n`).join("");
    const header = this.#bulkLength < 0 ? "" : `$${this.#bulkLength}\r\n`;
    const begun = `*${words.length + this.#argumentsLeft}\r\n${read}${header}`;
    return Buffer.concat([Buffer.from(begun, "latin1"), rest]);
  }

  /**
   * Appends input, which the caller must not modify later. Throws ProtocolError above the size
   * limit.
   */
  push(chunk: Buffer): void {
    const left = this.#end - this.#at;
    if (left === 0) {
      this.#use(chunk);
      this.#at = 0;
      this.#end = chunk.length;
      this.#owned = false;
      return;
    }
    const bytes = left + chunk.length;
    if (bytes + this.#commandBytes > this.limits.queryBytes) {
      throw new ProtocolError(`too big query: more than ${this.limits.queryBytes} bytes wait`);
    }
    if (!this.#owned || this.#end + chunk.length > this.#buffer.length) this.#move(left, bytes);
    chunk.copy(this.#buffer, this.#end);
    this.#end += chunk.length;
  }

  /**
   * Reads the next command into `name` and `args`. Returns false if more input is needed. It also
   * does so, and sets `wantsPause`, after every `argumentsMax` arguments of a longer command.
   */
  next(argumentsMax = this.limits.arguments): boolean {
    this.wantsPause = false;
    while (this.#argumentsLeft < 0) {
      if (this.#at === this.#end) return this.#dropInput();
      if (this.#buffer[this.#at] !== ASTERISK) {
        const inline = this.#inline();
        if (inline === "again") continue;
        return inline;
      }
      const count = this.#length("mbulk count string");
      if (count === incomplete) return false;
      if (!(count <= this.limits.arguments)) {
        throw new ProtocolError(`${this.limits.whose ?? "invalid"} multibulk length`);
      }
      // An empty array is not a command and gets no reply.
      if (count > 0) this.#argumentsLeft = count;
    }
    return this.#arguments(argumentsMax);
  }

  /** Forgets the parsed input, which would otherwise stay in memory while the client is idle. */
  #dropInput(): false {
    this.#buffer = nothing;
    this.#memory = noMemory;
    this.#offset = this.#at = this.#end = 0;
    this.#owned = false;
    this.args = noArguments;
    return false;
  }

  #arguments(countMax: number): boolean {
    while (this.#argumentsLeft > 0) {
      if (this.#args.length - this.#argumentsAtPause >= countMax) {
        this.#argumentsAtPause = this.#args.length;
        this.wantsPause = true;
        return false;
      }
      if (this.#bulkLength < 0 && !this.#bulkHeader()) return false;
      const start = this.#at;
      const end = start + this.#bulkLength;
      if (end + 2 > this.#end) return false;
      if (this.#name === undefined) this.#name = this.#nameAt(start, end);
      else this.#args.push(bufferView(this.#memory, this.#offset + start, end - start));
      this.#commandBytes += this.#bulkLength;
      this.#at = end + 2;
      this.#bulkLength = -1;
      this.#argumentsLeft--;
    }
    this.#argumentsLeft = -1;
    this.#commandBytes = this.#argumentsAtPause = 0;
    this.name = this.#name ?? nothing;
    this.args = this.#args;
    this.#name = undefined;
    this.#args = [];
    return true;
  }

  /**
   * Returns the command name. A repeated name yields the same object, so callers can cache lookups.
   */
  #nameAt(start: number, end: number): Buffer {
    const buffer = this.#buffer;
    const last = this.#lastName;
    let at = last.length === end - start ? 0 : -1;
    while (at >= 0 && at < last.length) at = last[at] === buffer[start + at] ? at + 1 : -1;
    // Copy the name, because a view would keep the whole chunk in memory.
    if (at < 0) this.#lastName = Buffer.from(buffer.subarray(start, end));
    return this.#lastName;
  }

  #bulkHeader(): boolean {
    if (this.#at === this.#end) return false;
    const type = this.#buffer[this.#at] as number;
    if (type !== DOLLAR) {
      throw new ProtocolError(`expected '$', got '${String.fromCharCode(type)}'`);
    }
    const length = this.#length("bulk count string");
    if (length === incomplete) return false;
    if (!(length >= 0 && length <= this.limits.bulkBytes)) {
      throw new ProtocolError(`${this.limits.whose ?? "invalid"} bulk length`);
    }
    if (this.#commandBytes + length > this.limits.queryBytes) {
      throw new ProtocolError(`too big query: more than ${this.limits.queryBytes} bytes`);
    }
    this.#bulkLength = length;
    return true;
  }

  /**
   * Reads the number in a header line, or NaN if it is invalid. Returns `incomplete`, and consumes
   * nothing, if the line has not fully arrived.
   */
  #length(what: string): number {
    const buffer = this.#buffer;
    const start = this.#at + 1;
    const limit = Math.min(this.#end, start + this.limits.lineBytes);
    let at = start;
    while (at < limit && buffer[at] !== CR) at++;
    if (at === limit && limit < this.#end) throw new ProtocolError(`too big ${what}`);
    if (at + 1 >= this.#end) return incomplete;
    this.#at = at + 2;
    return integer(buffer, start, at);
  }

  /**
   * Reads an inline command. Returns "again" after an empty line, and false if input is missing.
   */
  #inline(): boolean | "again" {
    const limit = Math.min(this.#end, this.#at + this.limits.lineBytes);
    const found = this.#buffer.subarray(this.#at, limit).indexOf(LF);
    if (found < 0) {
      if (limit < this.#end) throw new ProtocolError("too big inline request");
      return false;
    }
    const end = this.#at + found;
    const lineEnd = found > 0 && this.#buffer[end - 1] === CR ? end - 1 : end;
    const words = splitInlineCommand(this.#buffer.subarray(this.#at, lineEnd));
    if (words === undefined) throw new ProtocolError("unbalanced quotes in request");
    this.#at = end + 1;
    const [name, ...args] = words;
    if (name === undefined) return "again";
    this.name = name;
    this.args = args;
    return true;
  }

  #use(buffer: Buffer): void {
    this.#buffer = buffer;
    this.#memory = buffer.buffer;
    this.#offset = buffer.byteOffset;
  }

  /** Moves the `left` unparsed bytes to a new buffer with a capacity of at least `bytes`. */
  #move(left: number, bytes: number): void {
    // Allocate at most twice the received size, so that a declared length alone costs no memory.
    const expected = Math.min(this.#bulkLength + 2, 2 * bytes);
    const capacity = Math.max(bytes, expected, this.#owned ? 2 * bytes : 0);
    const buffer = Buffer.allocUnsafeSlow(capacity);
    this.#buffer.copy(buffer, 0, this.#at, this.#end);
    this.#use(buffer);
    this.#at = 0;
    this.#end = left;
    this.#owned = true;
  }
}

/** Parses a decimal integer without a plus sign or leading zeros. Returns NaN for other input. */
function integer(buffer: Buffer, start: number, end: number): number {
  const negative = buffer[start] === MINUS;
  const first = negative ? start + 1 : start;
  if (first === end || end - first > digitsMax) return Number.NaN;
  if (buffer[first] === ZERO && (end - first > 1 || negative)) return Number.NaN;
  let value = 0;
  for (let at = first; at < end; at++) {
    const digit = buffer[at] as number;
    if (digit < ZERO || digit > NINE) return Number.NaN;
    value = value * 10 + (digit - ZERO);
  }
  return negative ? -value : value;
}

const QUOTE = 0x22;
const APOSTROPHE = 0x27;
const BACKSLASH = 0x5c;
const escapes: Readonly<Record<string, number>> = { n: LF, r: CR, t: 0x09, b: 0x08, a: 0x07 };

/**
 * Splits an inline command at whitespace. Double quotes support \n \r \t \b \a \xHH and a backslash
 * before any other character; single quotes support only \'. Returns undefined if a quote is not
 * closed, or if more text directly follows a closing quote.
 */
export function splitInlineCommand(line: Buffer): Buffer[] | undefined {
  const words: Buffer[] = [];
  let at = 0;
  for (;;) {
    while (at < line.length && isBlank(line[at] as number)) at++;
    if (at === line.length) return words;
    const word: number[] = [];
    const end = readWord(line, at, word);
    if (end === undefined) return undefined;
    at = end;
    words.push(Buffer.from(word));
  }
}

/**
 * Reads the word at `from` into `word`. Returns its end offset, or undefined if it is malformed.
 */
function readWord(line: Buffer, from: number, word: number[]): number | undefined {
  let at = from;
  while (at < line.length) {
    const byte = line[at] as number;
    if (isBlank(byte)) return at;
    if (byte === QUOTE || byte === APOSTROPHE) {
      const end = readQuoted(line, at, word);
      if (end === undefined) return undefined;
      // A closing quote ends the word.
      return end === line.length || isBlank(line[end] as number) ? end : undefined;
    }
    word.push(byte);
    at++;
  }
  return at;
}

function readQuoted(line: Buffer, from: number, word: number[]): number | undefined {
  const quote = line[from] as number;
  let at = from + 1;
  while (at < line.length) {
    const byte = line[at] as number;
    if (byte === quote) return at + 1;
    if (byte !== BACKSLASH || at + 1 === line.length) {
      word.push(byte);
      at++;
    } else if (quote === APOSTROPHE) {
      const escaped = line[at + 1] === APOSTROPHE;
      word.push(escaped ? APOSTROPHE : BACKSLASH);
      at += escaped ? 2 : 1;
    } else {
      at = readEscape(line, at + 1, word);
    }
  }
  return undefined;
}

/** Decodes the escape sequence after a backslash, and returns the offset of the next byte. */
function readEscape(line: Buffer, at: number, word: number[]): number {
  const hex = line.toString("latin1", at, at + 3);
  if (/^x[0-9a-fA-F]{2}$/.test(hex)) {
    word.push(Number.parseInt(hex.slice(1), 16));
    return at + 3;
  }
  const byte = line[at] as number;
  word.push(escapes[String.fromCharCode(byte)] ?? byte);
  return at + 1;
}

/**
 * Whether a byte is whitespace according to C's isspace(), or NUL (which ends the line in Redis).
 */
function isBlank(byte: number): boolean {
  return byte === SPACE || (byte >= 0x09 && byte <= CR) || byte === 0;
}
