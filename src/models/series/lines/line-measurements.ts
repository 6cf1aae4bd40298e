/** Lists the measurements in a line protocol body without decoding its points. */
import {
  asciiCodes,
  endOfLineContent,
  endOfLine,
  parseMeasurementName,
  scanLine,
  skipWhitespace,
} from "./line-scan.ts";
import { normalizeEncodingAndNewlines } from "./normalize-lines.ts";
import { fromBinaryString } from "../index/series-tags.ts";

/** Returns the distinct measurement names. Malformed lines are ignored. */
export function distinctMeasurementsInLines(lines: Uint8Array): ReadonlySet<string> {
  const names = new Set<string>();
  for (const name of measurementOfEachLine(lines)) if (name !== undefined) names.add(name);
  return names;
}

/**
 * Yields each line's measurement name, or undefined, so that the caller can pause between lines.
 */
export function* measurementOfEachLine(lines: Uint8Array): Generator<string | undefined> {
  // Normalize as the writer does, so that the permission check and the writer see the same names.
  const bytes = normalizeEncodingAndNewlines(lines);
  for (let at = 0; at < bytes.length;) {
    const next = endOfLine(bytes, at, bytes.length);
    const end = endOfLineContent(bytes, at, next);
    const start = skipWhitespace(bytes, at, end);
    at = next + 1;
    const parts =
      start === end || bytes[start] === asciiCodes.hash ? "" : scanLine(bytes, start, end);
    yield typeof parts === "string"
      ? undefined
      : fromBinaryString(parseMeasurementName(bytes, parts));
  }
}
