/**
 * Parses hand-written JSON. Syntax errors include a line and column, whichever JavaScript engine
 * runs.
 */
import { CronosError } from "./errors.ts";
import { formatLineAndColumn, decodeUserText, formatLineAndColumnInSteps } from "./plain-text.ts";
import { finishSteps, StepMeter } from "./steps.ts";
import type { Steps } from "./steps.ts";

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
/** The repetition is bounded, because each one uses the stack of the regular expression engine. */
const stringPart = /(?:[ !#-[\]-\uffff]|\\(?:["\\/bfnrt]|u[\dA-Fa-f]{4})){1,4096}/y;
const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/;
const scalar = new RegExp(`${number.source}|true|false|null`, "y");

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
    const at = findJsonErrorOffset(part);
    const fault = describeJsonError(part, at, formatLocation(part, at));
    throw new CronosError("INVALID_ARGUMENT", `${what} must be JSON: ${fault}`, { cause });
  }
}

/** Returns the error for a text that is known to be invalid. `line` numbers its first line. */
export function* jsonSyntaxErrorInSteps(text: string, what: string, line = 1): Steps<CronosError> {
  const at = yield* findErrorOffsetInSteps(text);
  const fault = describeJsonError(text, at, yield* formatLineAndColumnInSteps(text, at, line));
  return new CronosError("INVALID_ARGUMENT", `${what} must be JSON: ${fault}`);
}

function describeJsonError(text: string, at: number, location: string): string {
  if (at >= text.length) return `it ends too early, at ${location}`;
  const char = String.fromCodePoint(text.codePointAt(at) ?? 0);
  const isAfterComma = /,\s*$/.test(text.slice(0, at).slice(-100));
  if (isAfterComma && /[}\]]/.test(char)) return `${location} ends a list after a comma`;
  const cause = lookalikes.get(char) ?? `unexpected ${JSON.stringify(char)}`;
  return `${location} has ${cause}`;
}

/**
 * Returns the offset of the first invalid character, or the text's length if it is valid or
 * truncated.
 */
export function findJsonErrorOffset(text: string): number {
  return finishSteps(findErrorOffsetInSteps(text));
}

function* findErrorOffsetInSteps(text: string): Steps<number> {
  const meter = new StepMeter();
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
    if (meter.add(0)) yield;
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
      if (char === '"') {
        for (let part = 1; part > 0; part = skip(stringPart)) {
          at += part;
          if (meter.add(part)) yield;
        }
        if (text[at] !== '"') return at;
        at++;
      } else {
        const length = next === "name" ? 0 : skip(scalar);
        if (length === 0) return at;
        at += length;
      }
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
