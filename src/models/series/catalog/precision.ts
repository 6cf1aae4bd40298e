/** Timestamp precisions, and the conversion of timestamps to point times. */
import { INT64_MAX, isInt64 } from "../../../base/bigints.ts";
import { seriesError } from "./series-error.ts";
import { SECOND_NS, POINT_TIME_NS_MAX, POINT_TIME_NS_MIN } from "./series-time.ts";

export interface TimestampPrecision {
  /** The length of one unit in nanoseconds. */
  readonly ns: bigint;
  /** The number of trailing digits of a timestamp that are fractions of a second. */
  readonly digits: number;
  /**
   * The nanoseconds per unit of the fractional part, and the seconds per unit of the whole part.
   */
  readonly nanosEach: number;
  readonly secondsEach: number;
  /** Whether inferTimestampPrecision() infers the unit of each timestamp. */
  readonly isAuto?: boolean;
}

/** Seconds since 1970 and nanoseconds of the second: 0 … 999,999,999. */
export interface PointTime {
  readonly seconds: number;
  readonly nanos: number;
}

const fractions = (digits: number): TimestampPrecision => ({
  ns: 10n ** BigInt(9 - digits),
  digits,
  nanosEach: 10 ** (9 - digits),
  secondsEach: 1,
});
const wholes = (secondsEach: number): TimestampPrecision => ({
  ns: BigInt(secondsEach) * 1_000_000_000n,
  digits: 0,
  nanosEach: 0,
  secondsEach,
});

export const nanosecondPrecision: TimestampPrecision = fractions(9);

const precisions: ReadonlyMap<string, TimestampPrecision> = new Map([
  ["", nanosecondPrecision],
  ["n", nanosecondPrecision],
  ["ns", nanosecondPrecision],
  ["u", fractions(6)],
  ["us", fractions(6)],
  ["µ", fractions(6)],
  ["ms", fractions(3)],
  ["s", wholes(1)],
  ["m", wholes(60)],
  ["h", wholes(3600)],
  ["auto", { ...nanosecondPrecision, isAuto: true }],
]);

const bySize = [wholes(1), fractions(3), fractions(6)] as const;
const FIVE = 0x35;

/**
 * Infers a timestamp's precision as InfluxDB 3 does: seconds below 5e9, ms below 5e12, µs below
 * 5e15. `first` is the character code of the first nonzero digit.
 */
export function inferTimestampPrecision(digits: number, first: number): TimestampPrecision {
  const beyondSeconds = digits + (first >= FIVE ? 1 : 0) - 10;
  return bySize[Math.max(0, Math.ceil(beyondSeconds / 3))] ?? nanosecondPrecision;
}

/**
 * Returns the named precision ("" means nanoseconds). Like InfluxDB 1.8, throws if it is unknown.
 */
export function parsePrecisionName(name: string): TimestampPrecision {
  const found = precisions.get(name);
  if (found !== undefined) return found;
  const text = `invalid precision ${JSON.stringify(name)} (use n, u, ms, s, m or h)`;
  throw seriesError("INVALID_ARGUMENT", text);
}

const INTEGER_DIGITS_MAX = 19;

/**
 * Parses a timestamp. The caller ensures that the text has only an optional minus sign and digits.
 * Errors match InfluxDB 1.x.
 */
export function parsePointTime(text: string, precision: TimestampPrecision): PointTime {
  const digits = text.replace(/^-?0*/, "");
  if (!/\d/.test(text)) throw parseFault(text, "invalid syntax");
  const value = digits.length > INTEGER_DIGITS_MAX ? INT64_MAX + 1n : BigInt(text);
  if (!isInt64(value)) throw parseFault(text, "value out of range");
  if (precision.isAuto !== true) return pointTimeFromUnits(value, precision);
  return pointTimeFromUnits(value, inferTimestampPrecision(digits.length, digits.charCodeAt(0)));
}

/** Converts a number of units since 1970 to a time. Throws if the time is out of range. */
export function pointTimeFromUnits(count: bigint, { ns }: TimestampPrecision): PointTime {
  const time = count * ns;
  if (time < POINT_TIME_NS_MIN || time > POINT_TIME_NS_MAX) {
    throw seriesError(
      "OUT_OF_RANGE",
      `time outside range ${POINT_TIME_NS_MIN} - ${POINT_TIME_NS_MAX}`,
    );
  }
  const nanos = Number(((time % SECOND_NS) + SECOND_NS) % SECOND_NS);
  return { seconds: Number((time - BigInt(nanos)) / SECOND_NS), nanos };
}

/** Converts milliseconds since 1970 to a time, rounded down to the precision. */
export function pointTimeFromMs(
  ms: number,
  { digits, secondsEach }: TimestampPrecision,
): PointTime {
  const seconds = Math.floor(ms / 1000 / secondsEach) * secondsEach;
  return { seconds, nanos: digits === 0 ? 0 : (ms - Math.floor(ms / 1000) * 1000) * 1e6 };
}

function parseFault(text: string, reason: string): Error {
  return seriesError("INVALID_ARGUMENT", `strconv.ParseInt: parsing "${text}": ${reason}`);
}
