/**
 * Converts points in the JSON format of InfluxDB 0.8 to line protocol:
 *
 *   [{"name": "cpu", "columns": ["time", "value", "host"], "points": [[1500000000000, 1.5, "a"]]}]
 *
 * The "time" column is the timestamp, and every other column is a field. Nulls are skipped and
 * numbers become floats. `sequence_number` is dropped, because points with the same time are
 * merged.
 */
import { isUtf8 } from "node:buffer";
import { CronosError } from "../../../base/errors.ts";
import { parseJsonBytes } from "../../../base/plain-json.ts";
import { normalizeToUtf8 } from "../../../base/plain-text.ts";
import {
  requireNonEmptyName,
  checkAndEscapeFieldName,
  formatPointValue,
} from "../../../engine/series/results/point-lines.ts";
import { formatSeriesKey } from "../../../models/series/lines/series-key.ts";
import type { LineGenerator } from "./convert-lines.ts";
import { splitJsonArray, splitJsonObject, parseRawJsonFragment } from "./json-fragments.ts";
import type { RawJsonFragment } from "./json-fragments.ts";

/**
 * A body up to this size is first parsed as a whole, so that syntax errors have a line and column.
 */
const SMALL_BYTES = 64 * 1024;
/** Rows are parsed in pieces of this size. */
const PIECE_BYTES = 16 * 1024;

/** The number of nanoseconds in each `time_precision` unit. */
const units: ReadonlyMap<string, bigint> = new Map([
  ["s", 1_000_000_000n],
  ["ms", 1_000_000n],
  ["m", 1_000_000n],
  ["u", 1_000n],
]);

/**
 * Converts `time_precision` to nanoseconds; the default is milliseconds. Throws INVALID_ARGUMENT.
 */
export function legacyPrecisionToNanos(precision: string): bigint {
  const unit = units.get(precision === "" ? "ms" : precision);
  if (unit !== undefined) return unit;
  throw invalidArgument(`Unknown time precision ${precision.slice(0, 100)}: expected s, ms or u`);
}

/**
 * Yields a line for each point in the body. Throws INVALID_ARGUMENT at the first error, or
 * TOO_LARGE.
 */
export function* jsonToLineProtocol(body: Buffer, precision: string): LineGenerator {
  const unit = legacyPrecisionToNanos(precision);
  const bytes = normalizeToUtf8(body);
  // parseJsonBytes() also rejects a body that is not UTF-8, before it parses anything.
  if (bytes.length <= SMALL_BYTES || !isUtf8(bytes)) parseJsonBytes(bytes, "Body");
  let seriesIndex = 0;
  for (const series of splitJsonArray(bytes, "Body")) {
    if (series === undefined) yield;
    else yield* linesOfSeries(series.bytes, `Series ${seriesIndex++}`, unit);
  }
}

function* linesOfSeries(bytes: Buffer, what: string, unit: bigint): LineGenerator {
  const members = new Map<string, RawJsonFragment>();
  for (const member of splitJsonObject(bytes, what)) {
    if (member && ["name", "columns", "points"].includes(member[0])) members.set(...member);
    yield;
  }
  const parseMember = (key: string): unknown => {
    const part = members.get(key);
    return part && parseRawJsonFragment(part, `${what}: ${key}`);
  };
  const name = parseMember("name");
  const columns = parseMember("columns");
  const points = members.get("points");
  if (typeof name !== "string" || !isTexts(columns) || points === undefined) {
    throw invalidArgument(
      `${what} is invalid: expected a name, columns that are strings, and points`,
    );
  }
  const lineOf = rowFormat(name, columns, unit);
  for (const piece of splitJsonArray(points.bytes, `${what}: points`, PIECE_BYTES)) {
    const rows = piece && parseRawJsonFragment(piece, `${what}: a point`, (text) => `[${text}]`);
    for (const row of (rows ?? []) as readonly unknown[]) {
      const line = lineOf(row);
      if (line !== undefined) yield line;
    }
    yield;
  }
}

function isTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((each) => typeof each === "string");
}

/** Returns a function that converts a row to a line, or to undefined if the row has no values. */
function rowFormat(name: string, columns: readonly string[], unit: bigint) {
  const shown = name.slice(0, 100);
  const keys: string[] = [];
  let series: string | undefined;
  return (row: unknown): string | undefined => {
    if (!Array.isArray(row) || row.length !== columns.length) {
      throw invalidArgument(`Invalid point of ${shown}: expected ${columns.length} values`);
    }
    let fields = "";
    let time = "";
    for (const [at, column] of columns.entries()) {
      const value: unknown = row[at];
      if (value === null) continue;
      if (typeof value !== "number" && typeof value !== "string" && typeof value !== "boolean") {
        const expected = "expected a number, string, boolean or null";
        throw invalidArgument(`Invalid value of ${column.slice(0, 100)} in ${shown}: ${expected}`);
      }
      if (column === "time") time = ` ${timeOf(value, unit)}`;
      else if (column !== "sequence_number") {
        keys[at] ??= checkAndEscapeFieldName(column);
        fields += `${fields === "" ? " " : ","}${keys[at]}=${formatPointValue(column, value)}`;
      }
    }
    if (fields === "") return undefined;
    series ??= formatSeriesKey(requireNonEmptyName("measurement", name), []);
    return series + fields + time;
  };
}

function timeOf(value: number | string | boolean, unit: bigint): bigint {
  if (Number.isSafeInteger(value)) return BigInt(value) * unit;
  throw invalidArgument(`Invalid time ${String(value).slice(0, 100)}: expected an integer`);
}

function invalidArgument(message: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", message);
}
