/**
 * Cuts a line into tokens, as redis-cli does:
 *
 *   "…"   takes \n \r \t \b \a \xHH, and \ before any other character
 *   '…'   takes \'
 *
 * A quote may begin inside a token (name="a b"), and ends it. Beyond redis-cli, a JSON object or
 * array needs no quotes and stays as it is typed.
 */
import { parsePart } from "../../base/plain-json.ts";
import { placeIn } from "../../base/plain-text.ts";
import { splitWords } from "../../protocols/resp/parser.ts";
import { wrongUse } from "./failures.ts";

export interface Token {
  readonly bytes: Buffer;
  readonly text: string;
  /** It begins with a quote, and so is neither a keyword nor a tag. */
  readonly isQuoted: boolean;
}

const blanks = " \t\n\v\f\r\0";
/** What can only be meant as JSON: {user}:1 is a key, and [ab]* a pattern. */
const jsonBegin = /^(?:\[\s*)*(?:\{\s*|\[\s*)["“]/;

/** Throws INVALID_ARGUMENT. */
export function tokensOf(line: string): Token[] {
  const tokens: Token[] = [];
  for (let at = 0; at < line.length; at++) {
    if (blanks.includes(line.charAt(at))) continue;
    const json = jsonAt(line, at);
    const typed = json ?? line.slice(at, endOfToken(line, at));
    const [bytes] =
      json === undefined ? (splitWords(Buffer.from(typed)) ?? []) : [Buffer.from(json)];
    if (bytes === undefined) throw wrongUse(`The quote in ${placeIn(line, at)} is not closed`);
    tokens.push({ bytes, text: bytes.toString(), isQuoted: /^["']/.test(typed) });
    at += typed.length;
  }
  return tokens;
}

/** An argument of the command line: the user's shell has taken the quotes. */
export function tokenOf(text: string): Token {
  return { bytes: Buffer.from(text), text, isQuoted: false };
}

/** The text as it is typed to be one token. */
export function typedAs(text: string): string {
  return /^[^\s\p{Cc}"'{[]+$/u.test(text) ? text : `"${text.replaceAll(/["\\]/g, "\\$&")}"`;
}

function endOfToken(line: string, from: number): number {
  for (let at = from; at < line.length; at++) {
    const char = line.charAt(at);
    if (blanks.includes(char)) return at;
    if (char !== '"' && char !== "'") continue;
    const end = endOfQuote(line, at);
    if (end >= line.length || blanks.includes(line.charAt(end))) return end;
    const place = placeIn(line, end - 1);
    throw wrongUse(`The closing quote in ${place} must be followed by a blank`);
  }
  return line.length;
}

/** Behind the closing quote, or the end of the line. */
function endOfQuote(line: string, from: number): number {
  const quote = line[from];
  for (let at = from + 1; at < line.length; at++) {
    if (line[at] === quote) return at + 1;
    if (line[at] === "\\" && (quote === '"' || line[at + 1] === quote)) at++;
  }
  return line.length;
}

/** The JSON object or array that is the token at `from`. */
function jsonAt(line: string, from: number): string | undefined {
  if (line[from] !== "{" && line[from] !== "[") return undefined;
  const isMeant = jsonBegin.test(line.slice(from, from + 100));
  const end = endOfBrackets(line, from, isMeant);
  if (end < line.length && !blanks.includes(line.charAt(end))) return undefined;
  const text = line.slice(from, end);
  try {
    parsePart(text, "What is in brackets", (_, at) => placeIn(line, from + at));
    return text;
  } catch (error) {
    if (isMeant) throw error;
    return undefined;
  }
}

/** So far does the search for the end of `[1, 2 …` go: each token of a line may start one. */
const UNSURE_CHARS_MAX = 65_536;
const UNSURE_LEVELS_MAX = 64;

function endOfBrackets(line: string, from: number, isMeant: boolean): number {
  const last = isMeant ? line.length : Math.min(line.length, from + UNSURE_CHARS_MAX);
  let depth = 0;
  for (let at = from; at < last; at++) {
    const char = line[at];
    if (char === '"') at = endOfQuote(line, at) - 1;
    else if (char === "{" || char === "[") depth++;
    else if ((char === "}" || char === "]") && --depth === 0) return at + 1;
    if (!isMeant && depth > UNSURE_LEVELS_MAX) return at;
  }
  return last;
}
