/** Which measurements line protocol has points of, without reading the points. */
import { byte, endOfContent, endOfLine, measurementOf, scanLine, skipWhite } from "./line-scan.ts";
import { plainLines } from "./plain-lines.ts";
import { textOf } from "../index/series-tags.ts";

/** Names of measurements, in UTF-8's text, each once; lines with faults have none. */
export function measurementsOfLines(lines: Uint8Array): ReadonlySet<string> {
  const names = new Set<string>();
  for (const name of measurementOfEachLine(lines)) if (name !== undefined) names.add(name);
  return names;
}

/** The same for a caller that pauses: a name, or undefined, for each line. */
export function* measurementOfEachLine(lines: Uint8Array): Generator<string | undefined> {
  // As the writer reads them: it must not see other names than who checks rights.
  const bytes = plainLines(lines);
  for (let at = 0; at < bytes.length;) {
    const next = endOfLine(bytes, at, bytes.length);
    const end = endOfContent(bytes, at, next);
    const start = skipWhite(bytes, at, end);
    at = next + 1;
    const parts = start === end || bytes[start] === byte.hash ? "" : scanLine(bytes, start, end);
    yield typeof parts === "string" ? undefined : textOf(measurementOf(bytes, parts));
  }
}
