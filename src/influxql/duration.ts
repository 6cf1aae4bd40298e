/**
 * Parses and formats InfluxQL durations such as `1h30m`, with the units ns, u, µ, ms, s, m, h, d
 * and w. The calendar durations `1mo` (or `1M`) and `1y` are allowed only in time().
 */
import { INT64_MAX } from "../base/bigints.ts";
import { ParseError } from "./parse-error.ts";

/** The length of each unit in nanoseconds, longest first. */
const units: readonly (readonly [string, bigint])[] = [
  ["w", 604_800_000_000_000n],
  ["d", 86_400_000_000_000n],
  ["h", 3_600_000_000_000n],
  ["m", 60_000_000_000n],
  ["s", 1_000_000_000n],
  ["ms", 1_000_000n],
  ["u", 1000n],
  ["ns", 1n],
];

const unitSizes: ReadonlyMap<string, bigint> = new Map([...units, ["µ", 1000n]]);

/**
 * Parses a duration into nanoseconds. Errors match InfluxDB 1.x and end with `positionText`, such
 * as " at line 1, char 9".
 */
export function parseDuration(text: string, positionText = ""): bigint {
  if (!/^-?(?:\d+(?:ns|ms|[uµmshdw]))+$/u.test(text)) {
    throw new ParseError(`invalid duration${positionText}`);
  }
  let total = 0n;
  let last = "";
  const parts = /(\d+)(ns|ms|[uµmshdw])/gu;
  for (let found = parts.exec(text); found !== null; found = parts.exec(text)) {
    const { 0: part, 1: digits, 2: unit } = found;
    const count = BigInt(digits ?? "0");
    if (count > INT64_MAX) throw new ParseError(`invalid duration${positionText}`);
    // The total wraps at 64 bits as in InfluxDB 1.x, which also fails to notice a double overflow.
    total = BigInt.asIntN(64, total + count * (unitSizes.get(unit ?? "") ?? 0n));
    last = part.replace(/^0+(?=\d)/, "");
  }
  const isNegative = text.startsWith("-");
  if (total < 0n && !isNegative) {
    const message = `overflowed duration ${last}: choose a smaller duration or INF`;
    throw new ParseError(`${message}${positionText}`);
  }
  return isNegative ? -total : total;
}

/** Parses `1mo`, `1M` or `2y` into months. Returns undefined if it is not a calendar duration. */
export function parseCalendarMonths(text: string): number | undefined {
  const [, digits, unit] = /^(\d{1,6})(mo|M|y)$/.exec(text) ?? [];
  if (digits === undefined) return undefined;
  return Number(digits) * (unit === "y" ? 12 : 1);
}

/** Formats a duration in the largest unit that divides it exactly. */
export function formatDuration(ns: bigint): string {
  if (ns === 0n) return "0s";
  const [unit, size] = units.find(([, unitNs]) => ns % unitNs === 0n) ?? ["ns", 1n];
  return `${ns / size}${unit}`;
}

/** Formats a calendar duration as years if possible, and otherwise as months. */
export function formatMonths(months: number): string {
  return months % 12 === 0 ? `${months / 12}y` : `${months}mo`;
}
