/**
 * Detects information that JSON parsing would lose: digits of numbers and dates, and duplicate
 * members.
 */
import { CronosError } from "../../base/errors.ts";
import { fitsDecimal, fitsFloat, isInt64, needsUint64 } from "./cell-numbers.ts";
import { formatCellForMessage } from "./conversions.ts";

/** Matches numbers that may not fit a float. It can also match inside strings. */
const longNumber = /[:,[]\s*-?\d(?:[\d.]{15}|[\d.]*e[+-]?\d{3})/i;
/**
 * Matches a $date with sub-millisecond digits. It cannot match inside a string, where quotes are
 * escaped.
 */
const preciseDate =
  /\{\s*"?\$date"?\s*:\s*"([\d:T-]{19}\.\d{3}0{0,5}[1-9]\d{0,5}[Z\d:+-]{1,6})"\s*\}/g;
const NUMBER_CHARACTERS_MAX = 400;

interface Token {
  readonly text: string;
  readonly at: number;
}

/** Yields the strings, numbers, bare words, braces and colons of valid JSON. */
function* tokensOf(json: string): Generator<Token, void, undefined> {
  const start = /["{}:]|[\w$.+-]+/g;
  for (let found = start.exec(json); found !== null; found = start.exec(json)) {
    const at = found.index;
    if (found[0] === '"') {
      let end = at + 1;
      while (end < json.length && json[end] !== '"') end += json[end] === "\\" ? 2 : 1;
      start.lastIndex = end + 1;
    }
    yield { text: json.slice(at, start.lastIndex), at };
  }
}

function isInexact(token: string): boolean {
  if (!/^-?\d/.test(token)) return false;
  if (token.length > NUMBER_CHARACTERS_MAX) return true;
  return /[.e]/i.test(token) ? !fitsFloat(token) : !isInt64(token) && !fitsFloat(token);
}

/**
 * Replaces numbers that a float would round with $numberDecimal values, and passes each to
 * `onDecimal`. Throws if a number does not fit a decimal either. With `hasUnsigned`, all integers
 * that need an unsigned field are replaced too.
 */
export function wrapInexactNumbersAsDecimals(
  json: string,
  onDecimal: (digits: string) => void,
  hasUnsigned = false,
): string {
  if (!longNumber.test(json)) return json;
  let result = "";
  let copied = 0;
  for (const { text, at } of tokensOf(json)) {
    if (!isInexact(text) && !(hasUnsigned && needsUint64(text))) continue;
    if (text.length > NUMBER_CHARACTERS_MAX || !fitsDecimal(text)) {
      const reason = `the number ${formatCellForMessage(text)} exceeds a decimal of 34 digits: quote it`;
      throw new CronosError("INVALID_ARGUMENT", reason);
    }
    onDecimal(text);
    result += `${json.slice(copied, at)}{"$numberDecimal":"${text}"}`;
    copied = at + text.length;
  }
  return result + json.slice(copied);
}

/** Returns the dates in the JSON text that are more precise than a millisecond. */
export function findSubMillisecondDates(json: string): string[] {
  return Array.from(json.matchAll(preciseDate), ([, date = ""]) => date);
}

/** Replaces $date values that have sub-millisecond digits with plain strings. */
export function subMillisecondDatesToText(json: string): string {
  return json.replaceAll(preciseDate, '"$1"');
}

/**
 * Returns a member name that occurs twice in one object, if any. Parsing would keep only its last
 * value.
 */
export function findDuplicateJsonKey(json: string): string | undefined {
  const objects: Set<string>[] = [];
  let last = "";
  for (const { text } of tokensOf(json)) {
    if (text === "{") objects.push(new Set());
    else if (text === "}") objects.pop();
    else if (text === ":") {
      const name = last.includes("\\") ? String(JSON.parse(last)) : last.replaceAll('"', "");
      if (objects.at(-1)?.has(name) === true) return name;
      objects.at(-1)?.add(name);
    }
    last = text;
  }
  return undefined;
}

/** Returns true if parsing a JSON cell loses nothing, not even the trailing zero of [1.10]. */
export function parsesJsonLosslessly(json: string): boolean {
  for (const { text } of tokensOf(json)) {
    if (isInexact(text) || /^-?\d+\.\d+0$/.test(text)) return false;
  }
  return findDuplicateJsonKey(json) === undefined && findSubMillisecondDates(json).length === 0;
}
