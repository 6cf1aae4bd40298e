/**
 * Parses hand-written JSON. Syntax errors include a line and column, whichever JavaScript engine
 * runs.
 */
import { CronosError } from "./errors.ts";
import { formatLineAndColumn, decodeUserText } from "./plain-text.ts";

/** Hints for invalid characters that editors or copy and paste commonly introduce. */
const lookalikes: ReadonlyMap<string, string> = new Map([
  ...Array.from("“”„‟«»‘’‚‛′″", (quote) => [quote, 'a typographic quote; use "'] as const),
  ["'", 'a single quote; use "'],
  ["\u00a0", "a non-breaking space; use a space"],
  ["\u202f", "a non-breaking space; use a space"],
  ["\ufeff", "a byte-order mark in the text; remove it"],
  ["/", "a comment; JSON has none"],
  ["#", "a comment; JSON has none"],
  ["`", "a code fence; remove it"],
]);

const blank = /[ \t\n\r]*/y;
/** Matches a JSON string without its closing quote. */
const unclosedString = /"(?:[ !#-[\]-\uffff]|\\(?:["\\/bfnrt]|u[\dA-Fa-f]{4}))*/y;
const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/;
const scalar = new RegExp(`${unclosedString.source}"|${number.source}|true|false|null`, "y");

/**
 * Decodes and parses JSON. Throws INVALID_ARGUMENT with the label `what`, the position and the
 * cause.
 */
export function parseJsonBytes(bytes: Uint8Array, what: string): unknown {
  return parseJsonFragment(decodeUserText(bytes, what), what, formatLineAndColumn);
}

/**
 * Parses JSON that is part of a larger text. `formatLocation` describes an offset in `part` for
 * error messages.
 */
export function parseJsonFragment(
  part: string,
  what: string,
  formatLocation: (part: string, at: number) => string,
): unknown {
  try {
    return JSON.parse(part);
  } catch (cause) {
    const fault = describeJsonError(part, formatLocation);
    throw new CronosError("INVALID_ARGUMENT", `${what} must be JSON: ${fault}`, { cause });
  }
}

function describeJsonError(
  text: string,
  formatLocation: (text: string, at: number) => string,
): string {
  const at = findJsonErrorOffset(text);
  if (at >= text.length) return `it ends too early, at ${formatLocation(text, at)}`;
  const char = String.fromCodePoint(text.codePointAt(at) ?? 0);
  const isAfterComma = /,\s*$/.test(text.slice(0, at).slice(-100));
  if (isAfterComma && /[}\]]/.test(char))
    return `${formatLocation(text, at)} ends a list after a comma`;
  const cause = lookalikes.get(char) ?? `unexpected ${JSON.stringify(char)}`;
  return `${formatLocation(text, at)} has ${cause}`;
}

/**
 * Returns the offset of the first invalid character, or the text's length if it is valid or
 * truncated.
 */
export function findJsonErrorOffset(text: string): number {
  const open: string[] = [];
  let at = 0;
  /** The expected token: a value, a member name, or the comma or bracket after a value. */
  let next: "value" | "name" | "end" = "value";
  /** Whether an object or array has just been opened, so that a closing bracket is allowed. */
  let isFresh = false;
  const skip = (pattern: RegExp): number => {
    pattern.lastIndex = at;
    return pattern.exec(text)?.[0].length ?? 0;
  };
  for (;;) {
    at += skip(blank);
    const char = text[at];
    if (char === undefined) return at;
    const closes = open.at(-1) === "{" ? "}" : "]";
    if (open.length > 0 && char === closes && (next === "end" || isFresh)) {
      open.pop();
      next = "end";
      at++;
    } else if (next === "end") {
      if (char !== "," || open.length === 0) return at;
      next = open.at(-1) === "{" ? "name" : "value";
      at++;
    } else if (next === "value" && (char === "{" || char === "[")) {
      open.push(char);
      next = char === "{" ? "name" : "value";
      isFresh = true;
      at++;
      continue;
    } else {
      const length = next === "name" && char !== '"' ? 0 : skip(scalar);
      if (length === 0) return char === '"' ? endOfString(text, at) : at;
      at += length;
      if (next === "name") {
        at += skip(blank);
        if (text[at] !== ":") return at;
        at++;
        next = "value";
      } else next = "end";
    }
    isFresh = false;
  }
}

/** Returns the position of the error in an invalid string. */
function endOfString(text: string, start: number): number {
  unclosedString.lastIndex = start;
  return start + (unclosedString.exec(text)?.[0].length ?? 0);
}
