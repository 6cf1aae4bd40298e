/** Formats result rows as InfluxDB 1.x line protocol, which subscriptions send. */
import type { ColumnType } from "../../../influxql/column-type.ts";
import type { SeriesChunk, CellValue } from "../../../influxql/result.ts";
import { formatSeriesKey } from "../../../models/series/lines/series-key.ts";

/**
 * Formats a chunk of a query with GROUP BY *. Its columns become fields, and rows without any value
 * are skipped.
 */
export function chunkToLineProtocol({ name, tags, columns, types, rows }: SeriesChunk): string {
  const series = formatSeriesKey(name, tags);
  const keys = columns.map((column) => escapeFieldName(column));
  let lines = "";
  for (const row of rows) {
    const fields: string[] = [];
    for (let at = 1; at < row.length; at++) {
      const value = row[at] as CellValue;
      if (value === null) continue;
      fields.push(`${keys[at] as string}=${formatLineFieldValue(value, types[at] as ColumnType)}`);
    }
    if (fields.length > 0) lines += `${series} ${fields.join(",")} ${String(row[0])}\n`;
  }
  return lines;
}

/** Escapes a field name for line protocol. */
export function escapeFieldName(text: string): string {
  return text.replace(/[,= ]/g, "\\$&").replaceAll("\n", "\\n");
}

export function formatLineFieldValue(
  value: Exclude<CellValue, null>,
  type: ColumnType | undefined,
): string {
  if (typeof value === "string") return `"${value.replace(/["\\]/g, "\\$&")}"`;
  if (typeof value === "boolean") return String(value);
  if (type === "unsigned") return `${value}u`;
  return type === "integer" || typeof value === "bigint" ? `${value}i` : String(value);
}
