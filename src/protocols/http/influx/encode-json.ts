/**
 * Encodes query results as JSON while the query runs. The output matches InfluxDB 1.x and Go's
 * encoder: <, > and & are escaped, members have the same order, and a newline ends the text.
 *
 *   {"results":[{"statement_id":0,"series":[{"name":"m","columns":["time","v"],"values":[[…]]}]}]}
 *
 * In chunked mode each chunk is a document on a separate line, with "partial":true if more follows.
 */
import type {
  ResultCell,
  StatementMessage,
  QueryResultItem,
  ResultSeries,
} from "../../../engine/series/results/query-result.ts";
import { printLocalTime, printTime } from "../../../influxql/print-expression.ts";
import { zoneOffsetLookupFor } from "../../../influxql/select/compile/zone-time.ts";

/** The number of characters to buffer before sending them. */
const PIECE_CHARS = 32 * 1024;

export type QueryEventStream = AsyncIterable<QueryResultItem>;

/**
 * Encodes all results as one JSON document. `unit` is the time unit in nanoseconds, or undefined
 * for RFC 3339 times.
 */
export async function* encodeJsonDocument(
  events: QueryEventStream,
  unit: bigint | undefined,
): AsyncGenerator<string, void, undefined> {
  let text = "";
  let statements = 0;
  let inStatement = false;
  /**
   * `series` counts the series of the current statement; `isOpen` is true while the last series is
   * incomplete.
   */
  let series = 0;
  let isOpen = false;
  for await (const event of events) {
    if (!inStatement) {
      text += `${statements++ === 0 ? '{"results":[' : ","}{"statement_id":${event.statementId}`;
      inStatement = true;
      series = 0;
      isOpen = false;
    }
    if (event.kind === "series") {
      const rows = rowsText(event.series, unit);
      if (isOpen) text += `,${rows}`;
      else text += `${series++ === 0 ? ',"series":[' : ","}${headText(event.series)}${rows}`;
      isOpen = event.series.isPartial;
      if (!isOpen) text += tailText(event.series);
    } else {
      if (isOpen) text += tailText(undefined);
      if (series > 0) text += "]";
      text += `${endText(event)}}`;
      inStatement = false;
    }
    if (text.length < PIECE_CHARS) continue;
    yield text;
    text = "";
  }
  yield `${text}${statements === 0 ? "{}" : "]}"}\n`;
}

/** Encodes each chunk of a result as a separate JSON document. */
export async function* encodeJsonChunks(
  events: QueryEventStream,
  unit: bigint | undefined,
): AsyncGenerator<string, void, undefined> {
  /**
   * The previous chunk of rows. It is written only once it is known whether it needs
   * "partial":true.
   */
  let held: { readonly statementId: number; readonly series: ResultSeries } | undefined;
  for await (const event of events) {
    if (event.kind === "series") {
      if (held !== undefined) {
        yield documentOf(held.statementId, oneSeries(held.series, unit) + partial);
      }
      held = event;
      continue;
    }
    const rows = held === undefined ? "" : oneSeries(held.series, unit);
    yield documentOf(event.statementId, rows + endText(event));
    held = undefined;
  }
}

const partial = ',"partial":true';

function documentOf(statementId: number, rest: string): string {
  return `{"results":[{"statement_id":${statementId}${rest}}]}\n`;
}

/** Encodes one series as a JSON object. */
export function encodeSeriesJson(series: ResultSeries, unit: bigint | undefined): string {
  return headText(series) + rowsText(series, unit) + tailText(series, true);
}

function oneSeries(series: ResultSeries, unit: bigint | undefined): string {
  return `,"series":[${encodeSeriesJson(series, unit)}]`;
}

/**
 * Returns the start of a series object: its name, tags and columns, and the opening of its values.
 */
function headText({ name, tags, columns, rows, isPartial }: ResultSeries): string {
  const parts: string[] = [];
  if (name !== "") parts.push(`"name":${quoteJsonStringLikeGo(name)}`);
  if (tags.length > 0) {
    const members = tags.map(
      ([key, value]) => `${quoteJsonStringLikeGo(key)}:${quoteJsonStringLikeGo(value)}`,
    );
    parts.push(`"tags":{${members.join(",")}}`);
  }
  parts.push(`"columns":[${columnsText(columns)}]`);
  if (rows.length > 0 || isPartial) parts.push('"values":[');
  return `{${parts.join(",")}`;
}

/** A cache of encoded column lists. All series of a result share one list. */
const columnTexts = new WeakMap<readonly string[], string>();

function columnsText(columns: readonly string[]): string {
  let text = columnTexts.get(columns);
  if (text === undefined)
    columnTexts.set(columns, (text = columns.map(quoteJsonStringLikeGo).join(",")));
  return text;
}

/**
 * Returns the text that closes a series. With `marksPartial`, an incomplete series gets
 * "partial":true.
 */
function tailText(series: ResultSeries | undefined, marksPartial = false): string {
  const isPartial = series?.isPartial === true;
  const hasValues = series === undefined || series.rows.length > 0 || isPartial;
  return `${hasValues ? "]" : ""}${marksPartial && isPartial ? partial : ""}}`;
}

function rowsText(series: ResultSeries, unit: bigint | undefined): string {
  const { rows, types, timeZone } = series;
  const isTimed = types[0] === "time";
  const zone = timeZone === undefined ? undefined : zoneOffsetLookupFor(timeZone);
  const strings = new Map<string, string>();
  const texts: string[] = [];
  let lastTime: ResultCell | undefined;
  let timed = "";
  for (const row of rows) {
    let text = "[";
    for (let at = 0; at < row.length; at++) {
      const cell = row[at] ?? null;
      if (at > 0) text += ",";
      if (typeof cell === "string") text += cachedText(cell, strings);
      else if (at > 0 || !isTimed) text += encodeCellJson(cell);
      else {
        // Reuse the formatted time if the previous row had the same time, which is common.
        if (cell !== lastTime) timed = timeText(cell, unit, zone);
        lastTime = cell;
        text += timed;
      }
    }
    texts.push(`${text}]`);
  }
  // join() creates one flat string; += would create a tree with a node per cell.
  return texts.join(",");
}

/**
 * The maximum number of encoded strings cached per chunk. The cache helps because tag values repeat
 * across rows.
 */
const STRINGS_MAX = 10_000;

function cachedText(string: string, strings: Map<string, string>): string {
  let text = strings.get(string);
  if (text === undefined) {
    text = quoteJsonStringLikeGo(string);
    if (strings.size < STRINGS_MAX) strings.set(string, text);
  }
  return text;
}

/** Encodes the messages and the error of a statement. */
function endText({
  messages,
  error,
}: {
  readonly messages: readonly StatementMessage[];
  readonly error: string | undefined;
}): string {
  const list = messages.map(({ level, text }) => {
    return `{"level":"${level}","text":${quoteJsonStringLikeGo(text)}}`;
  });
  const messagesJson = list.length === 0 ? "" : `,"messages":[${list.join(",")}]`;
  return `${messagesJson}${error === undefined ? "" : `,"error":${quoteJsonStringLikeGo(error)}`}`;
}

function timeText(
  cell: ResultCell,
  unit: bigint | undefined,
  zone: ((time: bigint) => bigint) | undefined,
): string {
  if (typeof cell !== "bigint") return encodeCellJson(cell);
  if (unit !== undefined) return String(cell / unit);
  return `"${zone === undefined ? printTime(cell) : printLocalTime(cell, zone(cell))}"`;
}

/** Encodes a value as Go's JSON encoder does. */
export function encodeCellJson(cell: ResultCell): string {
  switch (typeof cell) {
    case "string":
      return quoteJsonStringLikeGo(cell);
    case "number":
      if (Number.isFinite(cell)) return Object.is(cell, -0) ? "-0" : String(cell);
      return "null";
    case "bigint":
    case "boolean":
      return String(cell);
    default:
      return cell === null ? "null" : `[${cell.map(quoteJsonStringLikeGo).join(",")}]`;
  }
}

/** Encodes a string as Go's JSON encoder does. */
export function quoteJsonStringLikeGo(text: string): string {
  const json = JSON.stringify(text);
  if (!/[<>&\u2028\u2029]|\\[bf]/.test(json)) return json;
  return json.replaceAll(/\\.|[<>&\u2028\u2029]/g, (found) => goEscape(found));
}

function goEscape(found: string): string {
  if (found === "\\b") return String.raw`\u0008`;
  if (found === "\\f") return String.raw`\u000c`;
  if (found.startsWith("\\")) return found;
  return `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
