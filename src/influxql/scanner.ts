/**
 * Splits a query into tokens, including comments and whitespace.
 *
 * Token positions match InfluxDB 1.x exactly, because error messages contain them. A string is
 * positioned at the character before its quote, and the end of the text moves one character later
 * once it has been read.
 */
import { isDigit, isLetter, isNameChar, isWhitespace, keywordOf } from "./token.ts";
import type { Punctuator, Token, TokenKind } from "./token.ts";

/** The value that #read() returns at the end of the text. */
const end = "";

/** The two-character operators, keyed by their first and then their second character. */
const pairs: ReadonlyMap<string, Readonly<Record<string, Punctuator>>> = new Map<
  string,
  Readonly<Record<string, Punctuator>>
>([
  ["=", { "~": "=~" }],
  ["!", { "=": "!=", "~": "!~" }],
  [">", { "=": ">=" }],
  ["<", { "=": "<=", ">": "!=" }],
  [":", { ":": "::" }],
]);

/** The operators and punctuation marks that can be a single character. */
const singles: ReadonlyMap<string, Punctuator> = new Map(
  (["+", "*", "%", "&", "|", "^", "=", ">", "<", "(", ")", ",", ";", ":"] as const).map(
    (sign) => [sign, sign] as const,
  ),
);

/** Runs of characters, for #readWhile(). Each also matches the empty string. */
const runs = {
  whitespace: /[ \t\n]*/y,
  name: /\w*/y,
  digits: /\d*/y,
  unit: /[a-zA-Z\d\u00b5]*/y,
  plainText: /[^"'\\\n]*/y,
} as const;

export class Scanner {
  /** The query without a byte order mark and with \n line endings. As in 1.x, a NUL ends it. */
  readonly text: string;
  #next = 0;
  /** Whether the end has been read. Its position is then reported one character later. */
  #isEndSeen = false;
  /** The position of the most recently read character. */
  #position = 0;

  constructor(text: string) {
    const lines = text.replace(/^\ufeff/, "").replaceAll(/\r\n?/g, "\n");
    const nul = lines.indexOf("\0");
    this.text = nul < 0 ? lines : lines.slice(0, nul);
  }

  scan(): Token {
    const start = this.#read();
    const at = this.#position;
    if (isWhitespace(start)) return this.#whitespace(start, at);
    if (isNameChar(start) && !isDigit(start)) return this.#name(start, at);
    if (isDigit(start)) return this.#number(start, at);
    switch (start) {
      case end:
        return token("EOF", "", at);
      case '"':
        return this.#quotedName(at, at);
      case "'":
        return this.#quoted(start, at);
      case ".":
        return isDigit(this.#peek()) ? this.#number(start, at) : token(".", "", at);
      case "$":
        return this.#parameter(at);
      case "-":
        return this.#dash(at);
      case "/":
        return this.#slash(at);
      default:
        return this.#sign(start, at);
    }
  }

  /** Scans a regular expression from its opening slash, and unescapes `\/` in it. */
  scanRegex(): Token {
    const at = Math.max(0, this.#next - 1);
    this.#read();
    let source = "";
    for (;;) {
      const char = this.#read();
      if (char === "/") return token("REGEX", source, at);
      if (char === end || char === "\n") return token("BADREGEX", "", at);
      if (char === "\\" && this.#peek() === "/") source += this.#read();
      else source += char;
    }
  }

  /** Returns the next character without consuming it. Peeking at the end counts as reading it. */
  peek(): string {
    if (this.#next >= this.text.length) this.#read();
    return this.#peek();
  }

  #peek(): string {
    return this.text.charAt(this.#next);
  }

  #read(): string {
    if (this.#next >= this.text.length) {
      this.#position = this.text.length + (this.#isEndSeen ? 1 : 0);
      this.#isEndSeen = true;
      return end;
    }
    this.#position = this.#next;
    const code = this.text.codePointAt(this.#next) ?? 0;
    const char = String.fromCodePoint(code);
    this.#next += char.length;
    return char;
  }

  #readWhile(run: RegExp): string {
    const from = this.#next;
    run.lastIndex = from;
    if (run.test(this.text)) this.#next = run.lastIndex;
    return this.text.slice(from, this.#next);
  }

  #seeEnd(): void {
    if (this.#next >= this.text.length) this.#read();
  }

  #whitespace(first: string, at: number): Token {
    const rest = this.#readWhile(runs.whitespace);
    this.#seeEnd();
    return token("WS", first + rest, at);
  }

  #name(first: string, at: number): Token {
    const word = first + this.#readWhile(runs.name);
    // If a quote follows a word directly, only the quoted part is used, as in InfluxDB 1.x.
    if (this.#peek() === '"') {
      this.#read();
      return this.#quotedName(at, this.#position);
    }
    this.#seeEnd();
    const keyword = keywordOf(word);
    return keyword === undefined ? token("IDENT", word, at) : token(keyword, "", at);
  }

  #quotedName(at: number, quoteAt: number): Token {
    const quoted = this.#quoted('"', quoteAt);
    if (quoted.kind !== "STRING") return quoted;
    return { kind: "IDENT", text: quoted.text, at, isQuoted: true };
  }

  /** Scans a quoted string after its opening quote. */
  #quoted(quote: string, quoteAt: number): Token {
    const at = Math.max(0, quoteAt - 1);
    let value = "";
    for (;;) {
      value += this.#readWhile(runs.plainText);
      const char = this.#read();
      if (char === quote) return token("STRING", value, at);
      if (char === end || char === "\n") return token("BADSTRING", value, at);
      if (char !== "\\") {
        value += char;
        continue;
      }
      const escaped = this.#read();
      if (escaped === "n") value += "\n";
      else if (escaped !== end && "\\\"'".includes(escaped)) value += escaped;
      else return token("BADESCAPE", `\\${escaped}`, this.#position);
    }
  }

  #parameter(at: number): Token {
    const next = this.#peek();
    if (next === '"') {
      this.#read();
      const quoted = this.#quotedName(at, this.#position);
      const kind = quoted.kind === "IDENT" ? "BOUNDPARAM" : quoted.kind;
      return token(kind, `$${quoted.text}`, at);
    }
    const name = this.#readWhile(runs.name);
    this.#seeEnd();
    return token("BOUNDPARAM", `$${name}`, at);
  }

  /** Scans a number, or a duration if letters follow the digits. */
  #number(first: string, at: number): Token {
    let digits = first === "." ? "" : first + this.#readWhile(runs.digits);
    if (first === "." || this.#peek() === ".") {
      if (first !== ".") this.#read();
      const fraction = this.#readWhile(runs.digits);
      if (fraction !== "") digits += `.${fraction}`;
      return token("NUMBER", digits, at);
    }
    const next = this.#peek();
    if (!isLetter(next) && next !== "µ") return token("INTEGER", digits, at);
    const rest = this.#readWhile(runs.unit);
    return token("DURATIONVAL", digits + rest, at);
  }

  #dash(at: number): Token {
    if (this.#peek() !== "-") return token("-", "", at);
    const lineEnd = this.text.indexOf("\n", this.#next);
    this.#next = lineEnd < 0 ? this.text.length : lineEnd + 1;
    if (lineEnd < 0) this.#seeEnd();
    return token("COMMENT", "", at);
  }

  #slash(at: number): Token {
    if (this.#peek() !== "*") return token("/", "", at);
    const close = this.text.indexOf("*/", this.#next + 1);
    this.#next = close < 0 ? this.text.length : close + 2;
    if (close >= 0) return token("COMMENT", "", at);
    this.#seeEnd();
    return token("ILLEGAL", "", at);
  }

  #sign(start: string, at: number): Token {
    const pair = pairs.get(start)?.[this.#peek()];
    if (pair !== undefined) {
      this.#read();
      return token(pair, "", at);
    }
    const single = singles.get(start);
    return single === undefined ? token("ILLEGAL", start, at) : token(single, "", at);
  }
}

function token(kind: TokenKind, text: string, at: number): Token {
  return { kind, text, at, isQuoted: false };
}
