/**
 * Parses JSON into BSON's values. JSON.parse() cannot: it puts names such as "10" first, and 5.0 is
 * 5 to it. What an object means is left to the caller, who may make another value of it.
 *
 *   whole number   int32, or int64, or a double if that is too small as well
 *   5.0, 1e3, -0   double
 *
 * Of several members with one name the last value counts, in the place of the first. Names may be
 * without quotes, as in MongoDB's shell: {age: {$gt: 5}}.
 */
import { isInt64 } from "../base/bigints.ts";
import { CronosError } from "../base/errors.ts";
import { parsePart } from "../base/plain-json.ts";
import { placeIn } from "../base/plain-text.ts";
import { DEPTH_MAX } from "./read.ts";
import { doubleOf, isInt32 } from "./types.ts";
import type { BsonDocument, BsonValue } from "./types.ts";

/** What the value of an object is; `isElement`: it is directly in an array. */
export type ObjectReader = (object: BsonDocument, isElement: boolean) => BsonValue;

/** An error of a reader: the parser adds the place. */
export class MeaningError extends Error {}

/** Whole numbers with fewer characters are exact in JavaScript. */
const SAFE_DIGITS = 15;

const numberPattern = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

/** The value of a number in a text. */
export function numberIn(digits: string): BsonValue {
  const value = Number(digits);
  if (/[.eE]/.test(digits)) return doubleOf(value);
  if (isInt32(value) || Object.is(value, -0)) return value;
  if (digits.length <= SAFE_DIGITS) return BigInt(value);
  // A number of a million digits is none that BigInt() should read.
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

/** Thrown within the parser only: parsePart() finds the place and the cause. */
const notJson = new Error("No JSON");

/** What errors say about the text. */
export interface TextPlace {
  /** Its name, such as "Filter". */
  readonly what: string;
  /** The number of its first line, if it is a part of a larger text. */
  readonly line?: number | undefined;
}

export class JsonParser {
  readonly #text: string;
  readonly #what: string;
  readonly #line: number | undefined;
  readonly #readObject: ObjectReader;
  #at = 0;
  #depth = 0;

  constructor(text: string, { what, line }: TextPlace, readObject: ObjectReader) {
    this.#text = text;
    this.#what = what;
    this.#line = line;
    this.#readObject = readObject;
  }

  /** The value that is the whole text. Throws INVALID_ARGUMENT with the place and the cause. */
  parse(): BsonValue {
    try {
      const value = this.#value(false);
      this.#next();
      if (this.#at < this.#text.length) throw notJson;
      return value;
    } catch (error) {
      if (error !== notJson) throw error;
      parsePart(this.#text, this.#what, (text, at) => placeIn(text, at, this.#line));
      throw new CronosError("INTERNAL", `${this.#what} is JSON that could not be read`);
    }
  }

  /** The next character that is not blank; it stays the next one. NaN at the end. */
  #next(): number {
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
    switch (this.#next()) {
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
    return numberIn(digits);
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
    return hasEscapes ? this.#unescaped(start) : text.slice(start + 1, at);
  }

  #plainName(): string {
    plainName.lastIndex = this.#at;
    const match = plainName.exec(this.#text);
    if (match === null) throw notJson;
    this.#at += match[0].length;
    return match[0];
  }

  #unescaped(start: number): string {
    let value: string;
    try {
      value = JSON.parse(this.#text.slice(start, this.#at)) as string;
    } catch {
      throw notJson;
    }
    if (!value.isWellFormed()) this.#fail(start, "a lone surrogate, which is not a character");
    return value;
  }

  #array(): BsonValue {
    this.#enter();
    const array: BsonValue[] = [];
    if (this.#next() === characters.closeBracket) return this.#leave(array);
    for (;;) {
      array.push(this.#value(true));
      const code = this.#next();
      if (code === characters.closeBracket) return this.#leave(array);
      if (code !== characters.comma) throw notJson;
      this.#at++;
    }
  }

  #object(isElement: boolean): BsonValue {
    const start = this.#at;
    this.#enter();
    const object = new Map<string, BsonValue>();
    let hasMeaning = false;
    if (this.#next() === characters.closeBrace) return this.#leave(object);
    for (;;) {
      const isQuoted = this.#next() === characters.quote;
      const nameAt = this.#at;
      const name = isQuoted ? this.#string() : this.#plainName();
      if (name.includes("\0")) this.#fail(nameAt, "a name with a zero character");
      if (this.#next() !== characters.colon) throw notJson;
      this.#at++;
      if (object.size === 0) hasMeaning = name.startsWith("$");
      object.set(name, this.#value(false));
      const code = this.#next();
      if (code === characters.closeBrace) break;
      if (code !== characters.comma) throw notJson;
      this.#at++;
    }
    this.#leave(object);
    return hasMeaning ? this.#meaningOf(object, { start, isElement }) : object;
  }

  #meaningOf(
    object: BsonDocument,
    { start, isElement }: { readonly start: number; readonly isElement: boolean },
  ): BsonValue {
    try {
      return this.#readObject(object, isElement);
    } catch (error) {
      if (error instanceof MeaningError) this.#fail(start, error.message);
      throw error;
    }
  }

  #enter(): void {
    if (++this.#depth > DEPTH_MAX) {
      this.#fail(this.#at, `more than ${DEPTH_MAX} levels of objects and arrays`);
    }
    this.#at++;
  }

  #leave<T>(value: T): T {
    this.#depth--;
    this.#at++;
    return value;
  }

  #fail(at: number, cause: string): never {
    const place = placeIn(this.#text, at, this.#line);
    throw new CronosError(
      "INVALID_ARGUMENT",
      `${this.#what} must be extended JSON: ${place} has ${cause}`,
    );
  }
}
