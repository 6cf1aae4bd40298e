/**
 * Encodes query results as MessagePack like InfluxDB 1.x. The members are the same as in JSON,
 * except that a failed statement has only "error", and "series" is present even if empty. Rows are
 * encoded as they arrive.
 *
 * The response is one document even with chunked=true, because the Python client cannot read
 * several.
 */
import type {
  ResultCell,
  QueryResultItem,
  ResultSeries,
} from "../../../engine/series/results/query-result.ts";
import type { QueryEventStream } from "./encode-json.ts";
import { MsgpackWriter } from "./msgpack-writer.ts";

/** The encoded rows of a series, and its most recent chunk. */
interface PackedSeries {
  readonly rows: MsgpackWriter;
  count: number;
  last: ResultSeries;
}

type StatementEnd = Extract<QueryResultItem, { kind: "end" }>;

/** Encodes the complete response. */
export async function encodeMsgpack(
  events: QueryEventStream,
  unit: bigint | undefined,
): Promise<Buffer> {
  const results = new MsgpackWriter();
  let count = 0;
  let series: PackedSeries[] = [];
  for await (const event of events) {
    if (event.kind === "end") {
      addResult(results, event, series);
      count++;
      series = [];
      continue;
    }
    const open = series.at(-1);
    if (open?.last.isPartial === true) addRows(open, event.series, unit);
    else series.push(packedSeries(event.series, unit));
  }
  const head = new MsgpackWriter();
  head.map(1);
  head.text("results");
  head.array(count);
  return Buffer.concat([head.bytes, results.bytes]);
}

/** Encodes an error that failed the whole request. */
export function encodeMsgpackError(text: string): Buffer {
  const writer = new MsgpackWriter();
  addError(writer, text);
  return writer.bytes;
}

function addError(to: MsgpackWriter, text: string): void {
  to.map(1);
  to.text("error");
  to.text(text);
}

function addResult(
  to: MsgpackWriter,
  { statementId, messages, error }: StatementEnd,
  series: readonly PackedSeries[],
): void {
  if (error !== undefined) return addError(to, error);
  to.map(2 + Number(messages.length > 0));
  to.text("statement_id");
  to.integer(statementId);
  if (messages.length > 0) {
    to.text("messages");
    to.array(messages.length);
    for (const { level, text } of messages) {
      to.map(2);
      for (const part of ["level", level, "text", text]) to.text(part);
    }
  }
  to.text("series");
  to.array(series.length);
  for (const each of series) addSeries(to, each);
}

function packedSeries(series: ResultSeries, unit: bigint | undefined): PackedSeries {
  const packed = { rows: new MsgpackWriter(), count: 0, last: series };
  addRows(packed, series, unit);
  return packed;
}

function addRows(packed: PackedSeries, series: ResultSeries, unit: bigint | undefined): void {
  const { rows: to } = packed;
  const { types, rows } = series;
  for (const row of rows) {
    to.array(row.length);
    for (const [at, cell] of row.entries()) {
      if (at > 0 || types[0] !== "time" || typeof cell !== "bigint") {
        packCell(to, cell, types[at] === "float");
      } else if (unit === undefined) to.time(cell);
      else to.integer(cell / unit);
    }
  }
  packed.count += rows.length;
  packed.last = series;
}

function packCell(to: MsgpackWriter, cell: ResultCell, isFloat: boolean): void {
  if (cell === null) to.null();
  else if (typeof cell === "number" && (isFloat || !Number.isInteger(cell))) to.float(cell);
  else if (typeof cell === "number" || typeof cell === "bigint") to.integer(cell);
  else if (typeof cell === "boolean") to.boolean(cell);
  else if (typeof cell === "string") to.text(cell);
  else {
    to.array(cell.length);
    for (const each of cell) to.text(each);
  }
}

function addSeries(
  to: MsgpackWriter,
  { last: { name, tags, columns }, count, rows }: PackedSeries,
): void {
  to.map(2 + Number(name !== "") + Number(tags.length > 0));
  if (name !== "") {
    to.text("name");
    to.text(name);
  }
  if (tags.length > 0) {
    to.text("tags");
    to.map(tags.length);
    for (const part of tags.flat()) to.text(part);
  }
  to.text("columns");
  to.array(columns.length);
  for (const column of columns) to.text(column);
  to.text("values");
  to.array(count);
  to.packed(rows.bytes);
}
