/**
 * Splits a JSON array or object into its parts without parsing them, so that a large body is parsed
 * piece by piece. The generators yield undefined where their caller may yield to the event loop.
 */
import { CronosError } from "../../../base/errors.ts";

/** The number of bytes to scan before the caller may yield to the event loop. */
const STEP_BYTES = 64 * 1024;
/**
 * The maximum number of commas and opening brackets in one JSON.parse() call, which then takes some
 * tens of milliseconds.
 */
const VALUES_MAX = 140_000;

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

export interface RawJsonFragment {
  readonly bytes: Buffer;
  /** The number of commas and opening brackets, as an estimate of the parsing cost. */
  readonly weight: number;
}

type Parts<T> = Generator<T | undefined, void, undefined>;

/**
 * Yields the items of an array. With `bytesMin`, consecutive items are grouped into comma-separated
 * parts of at least that size.
 */
export function splitJsonArray(bytes: Buffer, what: string, bytesMin = 0): Parts<RawJsonFragment> {
  return split(trimmed(bytes), { what, open: OPEN_ARRAY, bytesMin });
}

/** Yields the name and the unparsed value of each member of an object. */
export function* splitJsonObject(
  bytes: Buffer,
  what: string,
): Parts<readonly [string, RawJsonFragment]> {
  for (const part of split(trimmed(bytes), { what, open: OPEN_OBJECT, bytesMin: 0 })) {
    if (part === undefined) {
      yield;
      continue;
    }
    const nameEnd = part.bytes[0] === QUOTE ? findJsonStringEnd(part.bytes, 0) + 1 : 0;
    const rest = trimmed(part.bytes.subarray(nameEnd));
    const value = trimmed(rest.subarray(1));
    if (nameEnd === 0 || rest[0] !== COLON || value.length === 0) {
      throw notJson(what, "expected a name, a colon and a value");
    }
    const name = parseRawJsonFragment({ bytes: part.bytes.subarray(0, nameEnd), weight: 0 }, what);
    yield [String(name), { bytes: value, weight: part.weight }];
  }
}

/** Parses a part after passing its text through `prepare`. Throws INVALID_ARGUMENT or TOO_LARGE. */
export function parseRawJsonFragment(
  { bytes, weight }: RawJsonFragment,
  what: string,
  prepare = (text: string): string => text,
): unknown {
  if (weight > VALUES_MAX) {
    const text = `${what} has too many values: expected at most ${VALUES_MAX}`;
    throw new CronosError("TOO_LARGE", text);
  }
  try {
    return JSON.parse(prepare(bytes.toString("utf8")));
  } catch {
    throw notJson(what, `syntax error in ${JSON.stringify(bytes.toString("utf8", 0, 100))}`);
  }
}

interface Container {
  readonly what: string;
  readonly open: number;
  readonly bytesMin: number;
}

function* split(bytes: Buffer, { what, open, bytesMin }: Container): Parts<RawJsonFragment> {
  const kind = open === OPEN_ARRAY ? "an array" : "an object";
  if (bytes[0] !== open) throw new CronosError("INVALID_ARGUMENT", `${what} must be ${kind}`);
  const end = bytes.length - 1;
  if (bytes[end] !== open + 2) throw notJson(what, `expected the end of ${kind}`);
  const scanState = { at: 1, depth: 0, weight: 0 };
  for (let start = 1; start <= end;) {
    const isAtComma = scan(bytes, scanState, Math.min(end, scanState.at + STEP_BYTES));
    if (scanState.depth < 0 || scanState.at > end)
      throw notJson(what, "a bracket or quote has no match");
    if (scanState.at < end && !(isAtComma && scanState.at - start >= bytesMin)) {
      if (isAtComma) scanState.at++;
      else yield;
      continue;
    }
    if (!isAtComma && scanState.depth > 0) throw notJson(what, "a bracket is not closed");
    const part = trimmed(bytes.subarray(start, scanState.at));
    if (part.length > 0) yield { bytes: part, weight: scanState.weight };
    else if (start > 1 || isAtComma) throw notJson(what, "expected a value beside a comma");
    start = ++scanState.at;
    scanState.weight = 0;
  }
}

/**
 * Advances to the next top-level comma and returns true. Returns false if it reaches `stop` first.
 */
function scan(
  bytes: Buffer,
  scanState: { at: number; depth: number; weight: number },
  stop: number,
): boolean {
  let { at, depth, weight } = scanState;
  let isAtComma = false;
  for (; at < stop && depth >= 0; at++) {
    const code = bytes[at];
    if (code === QUOTE) at = findJsonStringEnd(bytes, at);
    else if (code === CLOSE_ARRAY || code === CLOSE_OBJECT) depth--;
    else if (code === OPEN_ARRAY || code === OPEN_OBJECT) {
      depth++;
      weight++;
    } else if (code === COMMA) {
      weight++;
      if ((isAtComma = depth === 0)) break;
    }
  }
  scanState.at = at;
  scanState.depth = depth;
  scanState.weight = weight;
  return isAtComma;
}

/**
 * Returns the position of the closing quote, or at least `bytes.length` if the string is
 * unterminated.
 */
export function findJsonStringEnd(bytes: Buffer, start: number): number {
  let at = start + 1;
  while (at < bytes.length && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
  return at;
}

function trimmed(bytes: Buffer): Buffer {
  let start = 0;
  let end = bytes.length;
  while (start < end && isBlank(bytes[start])) start++;
  while (end > start && isBlank(bytes[end - 1])) end--;
  return end - start === bytes.length ? bytes : bytes.subarray(start, end);
}

function isBlank(code: number | undefined): boolean {
  return code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09;
}

function notJson(what: string, reason: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `${what} must be JSON: ${reason}`);
}
