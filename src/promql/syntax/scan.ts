/** Splits a query into tokens. Keywords are ordinary words, because most are valid names too. */
import { isUtf8 } from "node:buffer";
import { abbreviateValue } from "../../base/invalid-argument.ts";
import { tryParsePromqlDuration } from "../duration.ts";
import { parseSampleValue } from "../sample-value.ts";
import { syntaxError } from "./syntax-error.ts";

/** The parser does not pause, so these limits bound the time for which it holds the thread. */
const QUERY_CHARS_MAX = 128 * 1024;
const TOKENS_MAX = 10_000;

export interface Token {
  readonly kind: "word" | "number" | "string" | "symbol" | "end";
  /** The source text, including the quotes of a string. */
  readonly text: string;
  readonly position: string;
}

type Rule = readonly [kind: Token["kind"] | "space", pattern: RegExp];

const commonRules: readonly Rule[] = [
  ["space", /(?:[ \t\r\n]+|#[^\r\n]*)+/y],
  ["number", /0x\w*|\.?\d(?:e[+-]|[\w.])*/iy],
  ["string", /"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`[^`]*`/y],
  ["symbol", /[=!]~|[=!<>]=|[<>]\/|[-+*/%^=<>(){}[\],@]/y],
];
// A colon is a part of a metric name, except between the brackets of a subquery.
const outerRules: readonly Rule[] = [...commonRules, ["word", /[a-z_:][\w:]*/iy]];
const bracketRules: readonly Rule[] = [...commonRules, ["word", /[a-z_]\w*/iy], ["symbol", /:/y]];

/** The last token always has the kind "end". */
export function scan(query: string): Token[] {
  if (query.length > QUERY_CHARS_MAX) {
    const reason = `the query has ${query.length} characters, expected at most ${QUERY_CHARS_MAX}`;
    throw syntaxError({ position: "1:1" }, reason);
  }
  const tokens: Token[] = [];
  let rules = outerRules;
  for (let offset = 0, line = 1, lineStart = 0; ;) {
    const position = `${line}:${offset - lineStart + 1}`;
    if (tokens.length > TOKENS_MAX) {
      throw syntaxError(
        { position },
        `the query is too long, expected at most ${TOKENS_MAX} tokens`,
      );
    }
    if (offset === query.length) return [...tokens, { kind: "end", text: "", position }];
    const rule = rules.find(([, pattern]) => {
      pattern.lastIndex = offset;
      return pattern.test(query);
    });
    if (rule === undefined) throw syntaxError({ position }, describeBadStart(query.slice(offset)));
    const [kind, pattern] = rule;
    const text = query.slice(offset, pattern.lastIndex);
    if (kind !== "space") tokens.push({ kind, text, position });
    if (text === "[") rules = bracketRules;
    if (text === "]") rules = outerRules;
    for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) {
      line++;
      lineStart = offset + at + 1;
    }
    offset += text.length;
  }
}

function describeBadStart([character = ""]: string): string {
  if ("\"'`".includes(character)) return `unterminated string, expected a closing ${character}`;
  const reason = `unexpected character ${JSON.stringify(character)}`;
  if (!/[.\p{L}]/u.test(character)) return reason;
  return `${reason}; quote such a name, as in {"http.requests", "host.name"="a"}`;
}

/** Returns the value of a number token. A duration is a number of seconds. */
export function numberOf(token: Token): number {
  const ms = tryParsePromqlDuration(token.text);
  if (ms !== undefined) return ms / 1000;
  const value = parseNumber(token.text);
  if (value !== undefined && Number.isFinite(value)) return value;
  const found = abbreviateValue(token.text);
  throw syntaxError(token, `found ${found}, expected a number or a duration such as 1h30m`);
}

function parseNumber(text: string): number | undefined {
  if (/^0x(?:_?[\da-f])+$/i.test(text)) return Number(text.replaceAll("_", ""));
  const digits = text.replace(/(?<=\d)_(?=\d)/g, "");
  return /^0[0-7]+$/.test(digits) ? parseInt(digits, 8) : parseSampleValue(digits);
}

const characterEscapes: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  "\\": "\\",
};

/** Matches a run of escaped bytes, an escaped code point or an escaped character. */
const escapePattern =
  /((?:\\x[\da-fA-F]{2}|\\[0-3][0-7]{2})+)|\\(u[\da-fA-F]{4}|U[\da-fA-F]{8}|.)/g;

/** Returns the value of a string token. The escapes are those of Go. */
export function stringOf(token: Token): string {
  const quote = token.text.charAt(0);
  const body = token.text.slice(1, -1);
  if (quote === "`") return body;
  return body.replace(escapePattern, (escape: string, bytes: string | undefined, code: string) => {
    if (bytes !== undefined) return decodeBytes(token, bytes);
    if (code === quote) return quote;
    const point = parseInt(code.slice(1), 16);
    const text = point <= 0x10ffff ? String.fromCodePoint(point) : characterEscapes[code];
    if (text?.isWellFormed() === true) return text;
    throw syntaxError(token, `unknown escape sequence ${escape}; write a backslash as \\\\`);
  });
}

function decodeBytes(token: Token, escapes: string): string {
  const codes = escapes.slice(1).split("\\");
  const bytes = Buffer.from(
    codes.map((code) => Number(code[0] === "x" ? `0${code}` : `0o${code}`)),
  );
  if (isUtf8(bytes)) return bytes.toString();
  throw syntaxError(token, `found the bytes ${escapes.slice(0, 200)}, expected valid UTF-8`);
}
