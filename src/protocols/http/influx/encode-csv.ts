/**
 * Encodes query results as CSV like InfluxDB 1.x, with times as integers. Each statement, and each
 * change of columns, starts a new table after a blank line. An error, which 1.x omits, is written
 * as a separate table.
 */
import type { ResultCell, ResultSeries } from "../../../engine/series/results/query-result.ts";
import { formatWithoutExponent } from "../../../influxql/plain-digits.ts";
import { escapeTag } from "../../../models/series/index/series-tags.ts";
import type { QueryEventStream } from "./encode-json.ts";

export async function* encodeCsv(
  events: QueryEventStream,
  unit: bigint | undefined,
): AsyncGenerator<string, void, undefined> {
  let header = "";
  let statement = -1;
  for await (const event of events) {
    if (event.kind === "end") {
      if (event.error === undefined) continue;
      yield `${header === "" ? "" : "\n"}${encodeCsvError(event.error)}`;
      header = "error";
      continue;
    }
    const own = ["name", "tags", ...event.series.columns].map(quoted).join(",");
    const isNew = own !== header || event.statementId !== statement;
    const start = isNew ? `${header === "" ? "" : "\n"}${own}\n` : "";
    header = own;
    statement = event.statementId;
    yield start + rowsText(event.series, unit ?? 1n);
  }
}

/** Formats an error as a CSV table with one column. */
export function encodeCsvError(text: string): string {
  return `error\n${quoted(text)}\n`;
}

function rowsText({ name, tags, rows, types }: ResultSeries, unit: bigint): string {
  const pairs = tags.filter(([, value]) => value !== "");
  const tagText = pairs.map(([key, value]) => `${escapeTag(key)}=${escapeTag(value)}`).join(",");
  const head = `${quoted(name)},${quoted(tagText)}`;
  const isTimed = types[0] === "time";
  let text = "";
  for (const row of rows) {
    text += head;
    for (const [at, cell] of row.entries()) {
      const isTime = at === 0 && isTimed && typeof cell === "bigint";
      text += `,${quoted(isTime ? String(cell / unit) : cellText(cell))}`;
    }
    text += "\n";
  }
  return text;
}

function cellText(cell: ResultCell): string {
  if (cell === null) return "";
  if (typeof cell === "number") return formatWithoutExponent(cell);
  return typeof cell === "object" ? `[${cell.join(" ")}]` : String(cell);
}

/** Quotes a CSV field if necessary. */
function quoted(field: string): string {
  return /^\s|[",\r\n]/.test(field) ? `"${field.replaceAll('"', '""')}"` : field;
}
