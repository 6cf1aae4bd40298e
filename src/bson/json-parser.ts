/**
 * Parses JSON into BSON values. JSON.parse() is unsuitable because it moves names such as "10" to
 * the front and does not distinguish 5.0 from 5. A callback can convert objects such as {"$oid": …}
 * to other values.
 *
 *   integer        int32 if it fits, otherwise int64 if it fits, otherwise double
 *   5.0, 1e3, -0   double
 *
 * A duplicate name keeps its first position and its last value. Names may be unquoted, as in
 * MongoDB's shell: {age: {$gt: 5}}.
 */
import { isInt64 } from "../base/bigints.ts";
import { CronosError } from "../base/errors.ts";
import { jsonSyntaxErrorInSteps } from "../base/plain-json.ts";
import { formatLineAndColumnInSteps } from "../base/plain-text.ts";
import { finishSteps } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import { BSON_DEPTH_MAX } from "./read.ts";
import { toBsonDouble, isInt32 } from "./types.ts";
import type { BsonDocument, BsonValue } from "./types.ts";

/**
 * Converts an object whose first name starts with "$". `isElement` is true for an array element.
 */
export type ExtendedJsonTypeReader = (object: BsonDocument, isElement: boolean) => BsonValue;

/** An error thrown by a `ExtendedJsonTypeReader`. The parser adds the position to the message. */
export class ExtendedJsonTypeError extends Error {}

/** Integers with at most this many characters are exact as JavaScript numbers. */
const SAFE_DIGITS = 15;

const numberPattern = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

/** Converts a JSON number literal to an int32, an int64 or a double. */
export function parseJsonNumber(digits: string): BsonValue {
  const value = Number(digits);
  if (/[.eE]/.test(digits)) return toBsonDouble(value);
  if (isInt32(value) || Object.is(value, -0)) return value;
  if (digits.length <= SAFE_DIGITS) return BigInt(value);
  // Rule out huge numbers first, because BigInt() would be slow on a million digits.
  if (!Number.isFinite(value) || Math.abs(value) > 2 ** 63) return value;
  const whole = BigInt(digits);
  return isInt64(whole) ? whole : value;
}

const plainName = /[A-Za-z_$][\w$]*/y;

const characters = {
  tab: 0x09,
  lineFeed: 0x0a,
  carriageReturn: 0x0d,
  blank: 0x20,
  quote: 0x22,
  comma: 0x2c,
  colon: 0x3a,
  openBracket: 0x5b,
  backslash: 0x5c,
  closeBracket: 0x5d,
  openBrace: 0x7b,
  closeBrace: 0x7d,
} as const;

/**
 * Signals a syntax error inside the parser. jsonSyntaxErrorInSteps() then finds the position and the
 * cause.
 */
const notJson = new Error("No JSON");

/** Signals valid JSON that BSON cannot represent. */
class RejectedValue extends Error {
  readonly at: number;

  constructor(at: number, cause: string) {
    super(cause);
    this.at = at;
  }
}

/** An object or array whose end parseInSteps() has not reached yet. */
interface OpenValue {
  readonly parent: OpenValue | undefined;
  readonly members: BsonValue[] | Map<string, BsonValue>;
  readonly start: number;
  /** The name of the member that is being read. */
  name: string;
  readonly hasMeaning: boolean;
}

/** A string whose end parseInSteps() has not reached yet. */
interface OpenString {
  readonly start: number;
  value: string;
  hasEscapes: boolean;
}

const UNICODE_ESCAPE_LENGTH = 6;
const STEP_CHARACTERS = 16 * 1024;

/** Describes the input in error messages. */
export interface JsonSourceInfo {
  /** The label of the input, such as "Filter". */
  readonly what: string;
  /** The number of the input's first line, if the input is part of a larger text. */
  readonly line?: number | undefined;
}

export class JsonParser {
  readonly #text: string;
  readonly #what: string;
  readonly #line: number | undefined;
  readonly #readObject: ExtendedJsonTypeReader;
  #at = 0;
  #depth = 0;
  #open: OpenValue | undefined;
  #openString: OpenString | undefined;

  constructor(text: string, { what, line }: JsonSourceInfo, readObject: ExtendedJsonTypeReader) {
    this.#text = text;
    this.#what = what;
    this.#line = line;
    this.#readObject = readObject;
  }

  /**
   * Parses the whole text as one value. Throws INVALID_ARGUMENT with the position and the cause.
   */
  parse(): BsonValue {
    try {
      return this.#atEnd(this.#value(false));
    } catch (error) {
      throw finishSteps(this.#explain(error));
    }
  }

  /** Works like parse(). It keeps a stack of its own, which is faster than nested generators. */
  *parseInSteps(stepCharacters = STEP_CHARACTERS): Steps<BsonValue> {
    if (this.#text.length <= stepCharacters) return this.parse();
    try {
      for (;;) {
        yield;
        const value = this.#parseUntil(this.#at + stepCharacters);
        if (value === undefined) continue;
        yield;
        return this.#atEnd(value);
      }
    } catch (error) {
      throw yield* this.#explain(error);
    }
  }

  /** Returns the outermost value if it is complete. */
  #parseUntil(end: number): BsonValue | undefined {
    while (this.#at < end) {
      let value = this.#openString
        ? this.#continueString(this.#openString, end)
        : this.#beginValue();
      while (value !== undefined) {
        if (this.#open === undefined) return value;
        value = this.#addMember(this.#open, value);
      }
    }
    return undefined;
  }

  /** Returns the next value, or undefined if it has members or characters to read. */
  #beginValue(): BsonValue | undefined {
    const code = this.#peek();
    if (code === characters.quote) {
      this.#openString = { start: this.#at++, value: "", hasEscapes: false };
      return undefined;
    }
    const isList = code === characters.openBracket;
    if (!isList && code !== characters.openBrace) return this.#value(false);
    const start = this.#at;
    const members = isList ? [] : new Map<string, BsonValue>();
    this.#enter();
    const close = isList ? characters.closeBracket : characters.closeBrace;
    if (this.#peek() === close) return this.#leave(members);
    const name = isList ? "" : this.#memberName();
    this.#open = { parent: this.#open, members, start, name, hasMeaning: name.startsWith("$") };
    return undefined;
  }

  /** Reads up to `end`, but does not split an escape. Returns the string if it is complete. */
  #continueString(open: OpenString, end: number): string | undefined {
    const text = this.#text;
    let at = this.#at;
    for (; at < end; at++) {
      const code = text.charCodeAt(at);
      if (code === characters.quote) break;
      if (code === characters.backslash) {
        open.hasEscapes = true;
        at += text[at + 1] === "u" ? UNICODE_ESCAPE_LENGTH - 1 : 1;
      } else if (!(code >= characters.blank)) throw notJson;
    }
    const piece = text.slice(this.#at, at);
    open.value += open.hasEscapes ? unescapeString(`"${piece}"`) : piece;
    this.#at = at;
    if (at >= end) return undefined;
    this.#at++;
    this.#openString = undefined;
    return open.hasEscapes ? this.#wellFormed(open.value, open.start) : open.value;
  }

  /** Returns the object or array if this was its last member. */
  #addMember(open: OpenValue, value: BsonValue): BsonValue | undefined {
    const { parent, members, start } = open;
    const isList = Array.isArray(members);
    if (isList) members.push(value);
    else members.set(open.name, value);
    if (this.#continuesBefore(isList ? characters.closeBracket : characters.closeBrace)) {
      if (!isList) open.name = this.#memberName();
      return undefined;
    }
    this.#open = parent;
    this.#leave(members);
    if (isList || !open.hasMeaning) return members;
    return this.#readTypeWrapper(members, { start, isElement: Array.isArray(parent?.members) });
  }

  #atEnd(value: BsonValue): BsonValue {
    this.#peek();
    if (this.#at < this.#text.length) throw notJson;
    return value;
  }

  /** Converts the parser's signals to errors with a position. */
  *#explain(error: unknown): Steps<unknown> {
    if (error === notJson) return yield* jsonSyntaxErrorInSteps(this.#text, this.#what, this.#line);
    if (!(error instanceof RejectedValue)) return error;
    const location = yield* formatLineAndColumnInSteps(this.#text, error.at, this.#line);
    const text = `${this.#what} must be extended JSON: ${location} has ${error.message}`;
    return new CronosError("INVALID_ARGUMENT", text);
  }

  /**
   * Skips white space and returns the next character code without consuming it, or NaN at the end.
   */
  #peek(): number {
    const text = this.#text;
    for (;;) {
      const code = text.charCodeAt(this.#at);
      const { blank, lineFeed, carriageReturn, tab } = characters;
      const isBlank =
        code <= blank &&
        (code === blank || code === lineFeed || code === carriageReturn || code === tab);
      if (!isBlank) return code;
      this.#at++;
    }
  }

  #value(isElement: boolean): BsonValue {
    switch (this.#peek()) {
      case characters.quote:
        return this.#string();
      case characters.openBrace:
        return this.#object(isElement);
      case characters.openBracket:
        return this.#array();
      case 0x74:
        return this.#word("true", true);
      case 0x66:
        return this.#word("false", false);
      case 0x6e:
        return this.#word("null", null);
      default:
        return this.#number();
    }
  }

  #word<T>(word: string, value: T): T {
    if (!this.#text.startsWith(word, this.#at)) throw notJson;
    this.#at += word.length;
    return value;
  }

  #number(): BsonValue {
    numberPattern.lastIndex = this.#at;
    const match = numberPattern.exec(this.#text);
    if (match === null) throw notJson;
    const [digits] = match;
    this.#at += digits.length;
    return parseJsonNumber(digits);
  }

  #string(): string {
    const text = this.#text;
    const start = this.#at;
    let at = start + 1;
    let hasEscapes = false;
    for (;;) {
      const code = text.charCodeAt(at);
      if (code === characters.quote) break;
      if (code === characters.backslash) {
        hasEscapes = true;
        at++;
      } else if (!(code >= characters.blank)) throw notJson;
      at++;
    }
    this.#at = at + 1;
    if (!hasEscapes) return text.slice(start + 1, at);
    return this.#wellFormed(unescapeString(text.slice(start, at + 1)), start);
  }

  #plainName(): string {
    plainName.lastIndex = this.#at;
    const match = plainName.exec(this.#text);
    if (match === null) throw notJson;
    this.#at += match[0].length;
    return match[0];
  }

  #wellFormed(value: string, start: number): string {
    if (!value.isWellFormed()) this.#fail(start, "a lone surrogate, which is not a character");
    return value;
  }

  #array(): BsonValue {
    this.#enter();
    const array: BsonValue[] = [];
    if (this.#peek() === characters.closeBracket) return this.#leave(array);
    do array.push(this.#value(true));
    while (this.#continuesBefore(characters.closeBracket));
    return this.#leave(array);
  }

  /** Consumes the comma after a member. Returns false at the character `close`. */
  #continuesBefore(close: number): boolean {
    const code = this.#peek();
    if (code === close) return false;
    if (code !== characters.comma) throw notJson;
    this.#at++;
    return true;
  }

  /** Reads a name and its colon. */
  #memberName(): string {
    const isQuoted = this.#peek() === characters.quote;
    const nameAt = this.#at;
    const name = isQuoted ? this.#string() : this.#plainName();
    if (name.includes("\0")) this.#fail(nameAt, "a name with a zero character");
    if (this.#peek() !== characters.colon) throw notJson;
    this.#at++;
    return name;
  }

  #object(isElement: boolean): BsonValue {
    const start = this.#at;
    this.#enter();
    const object = new Map<string, BsonValue>();
    let hasMeaning = false;
    if (this.#peek() === characters.closeBrace) return this.#leave(object);
    do {
      const name = this.#memberName();
      if (object.size === 0) hasMeaning = name.startsWith("$");
      object.set(name, this.#value(false));
    } while (this.#continuesBefore(characters.closeBrace));
    this.#leave(object);
    return hasMeaning ? this.#readTypeWrapper(object, { start, isElement }) : object;
  }

  #readTypeWrapper(
    object: BsonDocument,
    { start, isElement }: { readonly start: number; readonly isElement: boolean },
  ): BsonValue {
    try {
      return this.#readObject(object, isElement);
    } catch (error) {
      if (error instanceof ExtendedJsonTypeError) this.#fail(start, error.message);
      throw error;
    }
  }

  #enter(): void {
    if (++this.#depth > BSON_DEPTH_MAX) {
      this.#fail(this.#at, `more than ${BSON_DEPTH_MAX} levels of objects and arrays`);
    }
    this.#at++;
  }

  #leave<T>(value: T): T {
    this.#depth--;
    this.#at++;
    return value;
  }

  #fail(at: number, cause: string): never {
    throw new RejectedValue(at, cause);
  }
}

function unescapeString(literal: string): string {
  try {
    return JSON.parse(literal) as string;
  } catch {
    throw notJson;
  }
}
