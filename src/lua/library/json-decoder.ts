/** Implements cjson.decode(). Like cjson, it accepts hexadecimal numbers and raw line breaks. */
import { chargeSteps } from "../runtime/meter.ts";
import { truncateAtNul, parseLeadingNumber } from "../runtime/numbers.ts";
import { libraryCallError } from "../runtime/state.ts";
import { Table } from "../runtime/values.ts";
import type { Value } from "../runtime/values.ts";
import { substring, TextBuilder } from "./text-builder.ts";

export interface DecoderSettings {
  decodeDepth: number;
  decodesInvalidNumbers: boolean | "null";
}

const TOKEN_STEPS = 8;
/** The token names that cjson's error messages use. An invalid token is named by its error text. */
const punctuation = new Map([
  ["{", "T_OBJ_BEGIN"],
  ["}", "T_OBJ_END"],
  ["[", "T_ARR_BEGIN"],
  ["]", "T_ARR_END"],
  [":", "T_COLON"],
  [",", "T_COMMA"],
  ["", "T_END"],
]);
const scalars = new Set(["T_STRING", "T_NUMBER", "T_BOOLEAN", "T_NULL"]);
const notJsonNumber = /^(?:\+|-?(?:0[\dx]|inf|nan))/i;
/** Matches the \u escape of a surrogate pair or of a single non-surrogate code unit. */
const unicodeEscape = /^\\u(?:(d[89ab][\da-f]{2})\\u(d[c-f][\da-f]{2})|(?!d[89a-f])([\da-f]{4}))/i;

export class JsonDecoder {
  readonly #text: string;
  readonly #settings: DecoderSettings;
  #at = 0;
  /** The start offset of the most recent token. */
  #start = 0;
  #scalar: Value;

  constructor(text: string, settings: DecoderSettings) {
    if (text.length >= 2 && (text[0] === "\0" || text[1] === "\0")) {
      throw libraryCallError("JSON parser does not support UTF-16 or UTF-32");
    }
    chargeSteps(text.length >> 1);
    this.#text = truncateAtNul(text);
    this.#settings = settings;
  }

  decode(): Value {
    const value = this.#value(this.#next(), 1);
    this.#expect(this.#next(), "T_END", "the end");
    return value;
  }

  #expect(token: string, wanted: string, description: string): void {
    if (token === wanted) return;
    const position = this.#start + 1;
    throw libraryCallError(`Expected ${description} but found ${token} at character ${position}`);
  }

  #value(first: string, depth: number): Value {
    if (scalars.has(first)) return this.#scalar;
    const isArray = first === "T_ARR_BEGIN";
    if (!isArray) this.#expect(first, "T_OBJ_BEGIN", "value");
    if (depth > this.#settings.decodeDepth) {
      const fault = `Found too many nested data structures (${depth})`;
      throw libraryCallError(`${fault} at character ${this.#at}`);
    }
    const table = new Table();
    const closer = isArray ? "T_ARR_END" : "T_OBJ_END";
    for (let count = 0, token = this.#next(); token !== closer; token = this.#next()) {
      if (count++ > 0) {
        this.#expect(token, "T_COMMA", isArray ? "comma or array end" : "comma or object end");
        token = this.#next();
      }
      if (isArray) table.set(count, this.#value(token, depth + 1));
      else table.set(this.#key(token), this.#value(this.#next(), depth + 1));
    }
    return table;
  }

  #key(token: string): Value {
    this.#expect(token, "T_STRING", "object key string");
    const key = this.#scalar;
    this.#expect(this.#next(), "T_COLON", "colon");
    return key;
  }

  #next(): string {
    chargeSteps(TOKEN_STEPS);
    let first: string;
    do first = this.#text.charAt(this.#at++);
    while (first === " " || first === "\n" || first === "\t" || first === "\r");
    this.#start = this.#at - 1;
    return first === '"' ? this.#string() : (punctuation.get(first) ?? this.#word());
  }

  #word(): string {
    const rest = this.#text.slice(this.#start);
    for (const value of [true, false, null]) {
      if (!rest.startsWith(String(value))) continue;
      this.#scalar = value;
      this.#at = this.#start + String(value).length;
      return value === null ? "T_NULL" : "T_BOOLEAN";
    }
    chargeSteps(3 * TOKEN_STEPS);
    const isLenient = this.#settings.decodesInvalidNumbers === true;
    if (!/^[-\d]/.test(rest) && !(isLenient && notJsonNumber.test(rest))) return "invalid token";
    const found = isLenient || !notJsonNumber.test(rest) ? parseLeadingNumber(rest) : undefined;
    if (found === undefined) return "invalid number";
    this.#scalar = found[0];
    this.#at = this.#start + found[1];
    return "T_NUMBER";
  }

  #string(): string {
    const text = this.#text;
    let parts: TextBuilder | undefined;
    for (;;) {
      let end = this.#at;
      while (end < text.length && text[end] !== '"' && text[end] !== "\\") end++;
      const plain = substring(text, this.#at, end);
      if (text[end] === '"') {
        parts?.add(plain);
        this.#scalar = parts?.finish() ?? plain;
        this.#at = end + 1;
        return "T_STRING";
      }
      const unescaped = this.#escape(end);
      if (unescaped === undefined) {
        this.#start = end;
        if (end === text.length) return "unexpected end of string";
        return text[end + 1] === "u" ? "invalid unicode escape code" : "invalid escape code";
      }
      (parts ??= new TextBuilder()).add(plain + unescaped);
    }
  }

  #escape(at: number): string | undefined {
    const letter = this.#text[at + 1] ?? "?";
    this.#at = at + 2;
    if (letter !== "u") return '"\\/\b\f\n\r\t'['"\\/bfnrt'.indexOf(letter)];
    chargeSteps(8 * TOKEN_STEPS);
    const [all, ...groups] = unicodeEscape.exec(this.#text.slice(at, at + 12)) ?? [];
    if (all === undefined) return undefined;
    this.#at = at + all.length;
    const units = groups.filter(Boolean).map((digits) => Number.parseInt(digits, 16));
    return Buffer.from(String.fromCharCode(...units)).toString("latin1");
  }
}
