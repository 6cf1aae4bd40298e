/**
 * Regular expressions of clients: written for PCRE, run by RE2, whose time is linear in the length
 * of the text. What RE2 cannot do is an error: references to groups, looking ahead, and atomic
 * groups.
 */
import { RE2JS } from "re2js";
import type { BsonRegex } from "../bson/types.ts";
import { mqlError } from "./mql-error.ts";

/** Longest pattern that is accepted, as in PCRE2 of MongoDB. */
const PATTERN_LENGTH_MAX = 16_384;

const flagsByOption: Readonly<Record<string, number>> = {
  i: RE2JS.CASE_INSENSITIVE,
  m: RE2JS.MULTILINE,
  s: RE2JS.DOTALL,
  u: 0,
  x: 0,
};

/** Throws an mqlError for a pattern that is not valid, or that RE2 cannot run. */
export function compilePattern({ pattern, options }: BsonRegex): RE2JS {
  if (pattern.length > PATTERN_LENGTH_MAX) {
    throw invalid(`pattern is longer than ${PATTERN_LENGTH_MAX} characters`);
  }
  if (pattern.includes("\0")) {
    throw mqlError("BadValue", "Regular expression cannot contain an embedded null byte", {
      details: { operator: "$regex" },
    });
  }
  let flags = RE2JS.LOOKBEHINDS;
  for (const option of options) {
    const flag = flagsByOption[option];
    if (flag === undefined) {
      throw mqlError(51108, `invalid flag in regex options: ${option}`, {
        details: { operator: "$regex" },
      });
    }
    flags |= flag;
  }
  const start = /^\(\?([imsx]+)\)/.exec(pattern);
  const inline = start?.[1] ?? "";
  for (const option of inline) flags |= flagsByOption[option] as number;
  const translated = translate(pattern.slice(start?.[0].length ?? 0), {
    isExtended: options.includes("x") || inline.includes("x"),
    isMultiline: (flags & RE2JS.MULTILINE) !== 0 || /\(\?[a-z]*m/.test(pattern),
  });
  try {
    return RE2JS.compile(translated, flags);
  } catch (error) {
    throw invalid(reasonOf(error));
  }
}

/** What RE2 says, in the words of PCRE where these are known. */
const reasons: readonly (readonly [re2: RegExp, pcre: string])[] = [
  [/missing closing \)/, "missing closing parenthesis"],
  [/unexpected \)/, "unmatched closing parenthesis"],
  [/missing closing \]/, "missing terminating ] for character class"],
  [/missing argument to repetition/, "quantifier does not follow a repeatable item"],
  [/trailing backslash/, "\\ at end of pattern"],
  [/invalid character class range/, "range out of order in character class"],
  [/\{\d{6,}/, "number too big in {} quantifier"],
];

function reasonOf(error: unknown): string {
  const text = String((error as { message?: unknown }).message ?? error);
  return reasons.find(([re2]) => re2.test(text))?.[1] ?? text;
}

function invalid(reason: string): Error {
  return mqlError(51091, `Regular expression is invalid: ${reason}`, {
    details: { operator: "$regex" },
  });
}

interface Dialect {
  /** White space and comments do not count. */
  readonly isExtended: boolean;
  readonly isMultiline: boolean;
}

/** Outside of [], and inside: what PCRE means by an escape that RE2 lacks or takes otherwise. */
const escapes: ReadonlyMap<string, readonly [string, string]> = new Map([
  ["s", [String.raw`[\s\v]`, String.raw`\s\v`]],
  ["S", [String.raw`[^\s\v]`, String.raw`\S`]],
  ["h", [String.raw`[ \t\x{a0}]`, String.raw` \t\x{a0}`]],
  ["N", [String.raw`[^\n]`, "N"]],
  ["R", [String.raw`(?:\r\n|[\n\v\f\r\x{85}\x{2028}\x{2029}])`, "R"]],
  ["Z", [String.raw`(?:\n?\z)`, "Z"]],
  ["e", [String.raw`\x1b`, String.raw`\x1b`]],
]);

/**
 * A part of a pattern: a quotation, an escape, a beginning of a group, a class such as [:alpha:],
 * or a sign.
 */
const parts = /\\Q[\s\S]*?(?:\\E|$)|\\[\s\S]?|\(\?(?:#[^)]*\)|[=!>|&R(])|\[:\^?\w+:\]|[\s\S]/gu;

function translate(pattern: string, { isExtended, isMultiline }: Dialect): string {
  let result = "";
  let isClass = false;
  let classStart = 0;
  let isComment = false;
  for (const { 0: part, index } of pattern.matchAll(parts)) {
    if (isComment) {
      isComment = part !== "\n";
    } else if (part.startsWith("\\Q")) {
      result += Array.from(part.slice(2).replace(/\\E$/, ""), literally).join("");
    } else if (part.startsWith("\\")) {
      const escape = escapes.get(part.slice(1));
      if (/^\\[1-9]$/.test(part) && !isClass)
        throw invalid("references to groups are not supported");
      result += escape === undefined ? withoutIdleEscape(part) : escape[isClass ? 1 : 0];
    } else if (isClass) {
      // A "]" right at the beginning is a sign of the class.
      const isFirst = /^\[\^?$/.test(pattern.slice(classStart, index));
      if (part === "]" && !isFirst) isClass = false;
      result += part === "]" && isFirst ? String.raw`\]` : part === "[" ? String.raw`\[` : part;
    } else if (part.startsWith("(?#")) {
      continue;
    } else if (part.startsWith("(?")) {
      throw invalid(`${part} is not supported`);
    } else if (part === "[") {
      [isClass, classStart] = [true, index];
      result += part;
    } else if (isExtended && part === "#") {
      isComment = true;
    } else if (part === "$" && !isMultiline) {
      // PCRE takes a line break at the very end for the end, too.
      result += String.raw`(?:\n?\z)`;
    } else if (!isExtended || !/^\s$/.test(part)) {
      result += part;
    }
  }
  return result;
}

/** Functions that quote a text may escape characters beyond ASCII, which RE2 refuses. */
function withoutIdleEscape(part: string): string {
  return part.charCodeAt(1) >= 0x80 ? literally(part.slice(1)) : part;
}

function literally(character: string): string {
  return `\\x{${character.codePointAt(0)?.toString(16)}}`;
}

/** A pattern that is a text, perhaps bound to the beginning or the end. */
export interface PlainPattern {
  readonly text: string;
  readonly isAtStart: boolean;
  readonly isAtEnd: boolean;
}

const plain = /^(\^?)((?:[^\\.[\](){}*+?|^$]|\\[^\p{L}\p{N}])*)(?:\.\*)?(\$?)$/u;

/** Undefined: it is more than a text. */
export function plainPattern({ pattern, options }: BsonRegex): PlainPattern | undefined {
  if (!/^[su]*$/.test(options)) return undefined;
  const match = plain.exec(pattern);
  if (match === null || pattern.endsWith(".*$")) return undefined;
  const [, start, text = "", end] = match;
  return {
    text: text.replaceAll(/\\([\s\S])/g, "$1"),
    isAtStart: start === "^",
    isAtEnd: end === "$",
  };
}
