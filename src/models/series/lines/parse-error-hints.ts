/**
 * Suggests the likely cause when a line cannot be parsed because of how it was typed or saved. The
 * error messages of InfluxDB 1.x say only where the parser stopped.
 */
import { describeUtf8Error } from "../../../base/plain-text.ts";

const causes: readonly (readonly [RegExp, string])[] = [
  [/[“”„‟«»‘’]/, 'typographic quotes, use "'],
  [/[\u00a0\u202f\u2007]/, "a non-breaking space, use a space"],
  [/^\s*[{[]/, "JSON, not line protocol"],
  [
    /^[^=;,\t]+([;,\t])[^=;,\t]+(?:\1[^=;,\t]*)+$/,
    "CSV, not line protocol: measurement,tag=value field=value timestamp",
  ],
  [/=-?\d+,\d+(?:[ ,]|$)/, "a decimal comma, use a point"],
  [
    /\s(?:\d{4}-\d\d?-\d\d?|\d\d?[./]\d\d?[./]\d{4})\S*(?:\s\S+)?$/,
    "a date, the timestamp is a whole number since 1970",
  ],
  [/\t/, "a tab, use a space"],
  [/=(?:yes|no|on|off)(?:[ ,]|$)/i, "a word, use true or false"],
];

/** Lines longer than this are not analyzed. */
const CHARACTERS_MAX = 10_000;

/** Appends the likely cause to a parse error, if one is recognized. */
export function appendLikelyCause(line: string, reason: string): string {
  if (line.length > CHARACTERS_MAX) return reason;
  const cause = causes.find(([pattern]) => pattern.test(line))?.[1];
  return cause === undefined ? reason : `${reason} (it has ${cause})`;
}

/** Returns an error message if the line is not valid UTF-8. `number` is the 1-based line number. */
export function invalidUtf8Message(line: Buffer, number: number): string | undefined {
  const fault = describeUtf8Error(line, number);
  return fault === undefined ? undefined : `not UTF-8: ${fault}`;
}
