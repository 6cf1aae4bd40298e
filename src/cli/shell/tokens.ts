/**
 * Splits a line into tokens with the quoting rules of redis-cli:
 *
 *   "…"   supports \n \r \t \b \a \xHH, and \ before any other character
 *   '…'   supports \'
 *
 * A quote may open inside a token (name="a b"), and the closing quote ends the token. Unlike in
 * redis-cli, a JSON object or array needs no quotes and is kept verbatim.
 */
import { parseJsonFragment } from "../../base/plain-json.ts";
import { formatLineAndColumn } from "../../base/plain-text.ts";
import { splitInlineCommand } from "../../protocols/resp/parser.ts";
import { usageError } from "./failures.ts";

export interface Token {
  readonly bytes: Buffer;
  readonly text: string;
  /** True if the token starts with a quote, so it is neither a keyword nor a tag. */
  readonly isQuoted: boolean;
}

const blanks = " \t\n\v\f\r\0";
/**
 * Matches text that can only be intended as JSON. It excludes keys such as {user}:1 and patterns
 * such as [ab]*.
 */
const jsonBegin = /^(?:\[\s*)*(?:\{\s*|\[\s*)["“]/;

/** Splits a line into tokens. Throws INVALID_ARGUMENT for invalid quoting or JSON. */
export function tokenize(line: string): Token[] {
  const tokens: Token[] = [];
  for (let at = 0; at < line.length; at++) {
    if (blanks.includes(line.charAt(at))) continue;
    const json = jsonAt(line, at);
    const typed = json ?? line.slice(at, endOfToken(line, at));
    const [bytes] =
      json === undefined ? (splitInlineCommand(Buffer.from(typed)) ?? []) : [Buffer.from(json)];
    if (bytes === undefined)
      throw usageError(`The quote in ${formatLineAndColumn(line, at)} is not closed`);
    tokens.push({ bytes, text: bytes.toString(), isQuoted: /^["']/.test(typed) });
    at += typed.length;
  }
  return tokens;
}

/**
 * Creates a token from a command-line argument, whose quotes the user's shell has already removed.
 */
export function tokenFromArgument(text: string): Token {
  return { bytes: Buffer.from(text), text, isQuoted: false };
}

/** Quotes the text if necessary, so that it parses as a single token. */
export function quoteToken(text: string): string {
  return /^[^\s\p{Cc}"'{[]+$/u.test(text) ? text : `"${text.replaceAll(/["\\]/g, "\\$&")}"`;
}

function endOfToken(line: string, from: number): number {
  for (let at = from; at < line.length; at++) {
    const char = line.charAt(at);
    if (blanks.includes(char)) return at;
    if (char !== '"' && char !== "'") continue;
    const end = endOfQuote(line, at);
    if (end >= line.length || blanks.includes(line.charAt(end))) return end;
    const location = formatLineAndColumn(line, end - 1);
    throw usageError(`The closing quote in ${location} must be followed by a blank`);
  }
  return line.length;
}

/** Returns the index after the closing quote, or the line's length if the quote is not closed. */
function endOfQuote(line: string, from: number): number {
  const quote = line[from];
  for (let at = from + 1; at < line.length; at++) {
    if (line[at] === quote) return at + 1;
    if (line[at] === "\\" && (quote === '"' || line[at + 1] === quote)) at++;
  }
  return line.length;
}

/** Returns the token at `from` if it is a JSON object or array. */
function jsonAt(line: string, from: number): string | undefined {
  if (line[from] !== "{" && line[from] !== "[") return undefined;
  const isMeant = jsonBegin.test(line.slice(from, from + 100));
  const end = endOfBrackets(line, from, isMeant);
  if (end < line.length && !blanks.includes(line.charAt(end))) return undefined;
  const text = line.slice(from, end);
  try {
    parseJsonFragment(text, "What is in brackets", (_, at) => formatLineAndColumn(line, from + at));
    return text;
  } catch (error) {
    if (isMeant) throw error;
    return undefined;
  }
}

/**
 * Limits the search for the closing bracket of text that may not be JSON, because every token can
 * start such a search.
 */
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
