/** Converts the library's point objects to line protocol. */
import { CronosError } from "../../../base/errors.ts";
import { stringifyIfNumber } from "../../../base/number-text.ts";
import { formatSeriesKey } from "../../../models/series/lines/series-key.ts";
import { nextSlice } from "../../../ports/scheduler.ts";
import { machineClock } from "../../../ports/real-clock.ts";

/** The number of points to encode before yielding: a few milliseconds of work. */
const sliceMax = 2000;
/** The number of buffers to concatenate before yielding. */
const piecesMax = 16;

/** A number is a float, a bigint an integer, and `{ unsigned: 17 }` an unsigned integer. */
export type PointValue =
  | number
  | bigint
  | string
  | boolean
  | { readonly unsigned: number | bigint };

/** A point of a time series. */
export interface Point {
  readonly measurement: string;
  /** A tag with an empty value is omitted. A number is converted to a string. */
  readonly tags?: Readonly<Record<string, string | number | bigint>>;
  readonly fields: Readonly<Record<string, PointValue>>;
  /** Unix ms as a number, or Unix ns as a bigint. Default: the time of the write. */
  readonly time?: number | bigint;
}

/**
 * Returns line protocol with nanosecond timestamps. Throws INVALID_ARGUMENT if a point cannot be
 * represented.
 */
export function pointsToLineProtocol(points: readonly Point[]): string {
  return points.map(lineOf).join("\n");
}

/** Whether the points are so many that encodeLineProtocol() yields to the event loop. */
export function needsSlicedEncoding(points: readonly Point[]): boolean {
  return points.length > sliceMax;
}

/**
 * Like pointsToLineProtocol(), but returns bytes, and yields to the event loop while it encodes
 * many points.
 */
export async function encodeLineProtocol(points: readonly Point[]): Promise<Uint8Array> {
  if (!needsSlicedEncoding(points)) return Buffer.from(pointsToLineProtocol(points));
  // Copy the array, because a caller that does not await the write may reuse it.
  const all = [...points];
  const pieces: Buffer[] = [];
  for (let at = 0; at < all.length; at += sliceMax) {
    pieces.push(Buffer.from(`${pointsToLineProtocol(all.slice(at, at + sliceMax))}\n`));
    await nextSlice(machineClock);
  }
  const bytes = Buffer.allocUnsafe(pieces.reduce((sum, { length }) => sum + length, 0));
  let end = 0;
  for (const [index, piece] of pieces.entries()) {
    end += piece.copy(bytes, end);
    if (index % piecesMax === 0) await nextSlice(machineClock);
  }
  return bytes;
}

function lineOf({ measurement, tags = {}, fields, time }: Point): string {
  const pairs = Object.entries(tags).map(([key, given]) => {
    const value = stringifyIfNumber(given);
    if (typeof value !== "string") throw refused("tag value", value, "a string or a number");
    return [value === "" ? key : requireNonEmptyName("tag key", key), value] as const;
  });
  const key = formatSeriesKey(requireNonEmptyName("measurement", measurement), pairs);
  const texts = Object.entries(fields).map(([name, value]) => {
    // Line protocol drops this field without an error, as InfluxDB does.
    if (name === "time")
      throw refused("field", name, "another name, because time is the timestamp");
    return `${checkAndEscapeFieldName(name)}=${formatPointValue(name, value)}`;
  });
  if (texts.length === 0) throw refused("fields", "", "at least one");
  return `${key} ${texts.join(",")}${time === undefined ? "" : ` ${timeText(time)}`}`;
}

export function formatPointValue(field: string, value: PointValue): string {
  switch (typeof value) {
    case "string":
      return `"${value.replaceAll(/["\\]/g, "\\$&")}"`;
    case "bigint":
      return `${value}i`;
    case "boolean":
      return String(value);
    case "object":
      return unsignedText(field, value?.unsigned);
    default:
      if (Number.isFinite(value)) return Object.is(value, -0) ? "-0" : String(value);
      throw refused(`field ${field}`, value, "a finite number");
  }
}

function unsignedText(field: string, value: number | bigint): string {
  const isWhole = typeof value === "bigint" || Number.isSafeInteger(value);
  if (isWhole && value >= 0 && value < 2n ** 64n) return `${value}u`;
  const expected = "a number, bigint, string, boolean, or { unsigned } from 0 to 2^64 - 1";
  throw refused(`field ${field}`, value, expected);
}

function timeText(time: number | bigint): string {
  if (typeof time === "bigint") return String(time);
  if (Number.isSafeInteger(time) && time > 0) return `${time}000000`;
  if (!Number.isFinite(time)) throw refused("time", time, "Unix ms, or ns as a bigint");
  const ms = Math.floor(time);
  return String(BigInt(ms) * 1_000_000n + BigInt(Math.round((time - ms) * 1e6)));
}

/** Returns `text`, or throws INVALID_ARGUMENT if it is not a non-empty string. */
export function requireNonEmptyName(what: string, text: string): string {
  if (typeof text === "string" && text !== "") return text;
  throw refused(what, text, "a non-empty string");
}

/**
 * Escapes a field name for line protocol. Throws INVALID_ARGUMENT if the name cannot be
 * represented.
 */
export function checkAndEscapeFieldName(name: string): string {
  const isFit = name !== "" && !name.includes("\n") && !name.endsWith("\\");
  if (isFit) return name.replaceAll(/[,= "]/g, "\\$&");
  throw refused("field", name, "a string without newlines that does not end in a backslash");
}

function refused(what: string, value: unknown, expected: string): CronosError {
  const shown = String(value).slice(0, 100);
  return new CronosError("INVALID_ARGUMENT", `Invalid ${what} "${shown}": expected ${expected}`);
}
