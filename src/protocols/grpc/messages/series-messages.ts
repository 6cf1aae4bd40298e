/** Converts time-series queries and results to and from gRPC messages, on client and server. */
import { CronosError } from "../../../base/errors.ts";
import type {
  ResultCell,
  QueryResultItem,
  ResultSeries,
} from "../../../engine/series/results/query-result.ts";
import type {
  SeriesParameter,
  SeriesBackendStreamItem,
  SeriesBackendQuery,
} from "../../../engine/series/statements/series-api.ts";
import type { ColumnType } from "../../../influxql/column-type.ts";
import { decodeDataValue, encodeDataValue, isList } from "./data-values.ts";
import type { DataValue } from "./data-values.ts";
import type { DataValueMessage } from "./messages.ts";
import type {
  QuerySeriesPartMessage,
  QuerySeriesRequest,
  SeriesRowsMessage,
  StreamSeriesPartMessage,
} from "./series-types.ts";
import { isErrorCode } from "./grpc-status.ts";

export function queryToMessage({
  text,
  params,
  database,
  policy,
}: SeriesBackendQuery): QuerySeriesRequest {
  const entries = Object.entries(params).map(
    ([name, value]) => [name, encodeDataValue(value)] as const,
  );
  return { database, policy, text, parameters: Object.fromEntries(entries) };
}

/** Decodes a query. Throws INVALID_ARGUMENT for a parameter of an unsupported type. */
export function queryFromMessage(message: QuerySeriesRequest): SeriesBackendQuery {
  const { database, policy, text, parameters } = message;
  const entries = Object.entries(parameters).map(([name, value]) => {
    return [name, parameterOf(name, decodeDataValue(value))] as const;
  });
  return { database, policy, text, params: Object.fromEntries(entries) };
}

function parameterOf(name: string, value: DataValue): SeriesParameter {
  if (typeof value === "object" && !ArrayBuffer.isView(value) && !isList(value)) {
    const members = Object.entries(value).map(([type, inner]) => {
      if (typeof inner === "object" || typeof inner === "boolean" || inner === undefined) {
        throw badParameter(name);
      }
      return [type, inner] as const;
    });
    return Object.fromEntries(members);
  }
  if (typeof value === "object" || value === undefined) throw badParameter(name);
  return value;
}

function badParameter(name: string): CronosError {
  const expected = "text, a number, an integer, a boolean, or an object of those";
  return new CronosError("INVALID_ARGUMENT", `Invalid parameter ${name}: expected ${expected}`);
}

export function queryEventToMessage(event: QueryResultItem): QuerySeriesPartMessage {
  const { statementId: statement } = event;
  if (event.kind === "series") return { statement, rows: rowsMessage(event.series) };
  return { statement, end: { error: event.error ?? "", error_code: event.code ?? "" } };
}

export function queryEventFromMessage({
  statement: statementId,
  rows,
  end,
}: QuerySeriesPartMessage): QueryResultItem {
  if (rows !== undefined) return { kind: "series", statementId, series: rowsOf(rows) };
  const { error = "", error_code: code } = end ?? {};
  return {
    kind: "end",
    statementId,
    messages: [],
    error: error === "" ? undefined : error,
    code: isErrorCode(code) ? code : undefined,
  };
}

export function streamItemToMessage(item: SeriesBackendStreamItem): StreamSeriesPartMessage {
  const { token } = item;
  return item.kind === "gap" ? { token, gap: true } : { token, rows: rowsMessage(item.chunk) };
}

export function streamItemFromMessage({
  token,
  rows,
}: StreamSeriesPartMessage): SeriesBackendStreamItem {
  return rows === undefined ? { kind: "gap", token } : { kind: "rows", token, chunk: rowsOf(rows) };
}

function rowsMessage({ name, tags, columns, types, rows, isPartial }: ResultSeries) {
  return {
    name,
    tags: tags.flat(),
    columns,
    types,
    rows: rows.map((row) => ({ values: row.map((cell) => encodeDataValue(cell ?? undefined)) })),
    is_partial: isPartial,
  };
}

function rowsOf({ name, tags, columns, types, rows, is_partial }: SeriesRowsMessage): ResultSeries {
  const pairs: [string, string][] = [];
  for (let at = 0; at + 1 < tags.length; at += 2) pairs.push([tags[at] ?? "", tags[at + 1] ?? ""]);
  return {
    name,
    tags: pairs,
    columns,
    types: types.map(columnType),
    rows: rows.map(({ values }) => values.map(cellOf)),
    isPartial: is_partial,
  };
}

/** Parses a column type. A type that only a newer server has becomes "unknown". */
function columnType(name: string): ColumnType {
  return columnTypes.find((each) => each === name) ?? "unknown";
}

const columnTypes = ["time", "float", "integer", "unsigned", "string", "boolean", "tag"] as const;

function cellOf(message: DataValueMessage): ResultCell {
  const value = decodeDataValue(message);
  if (value === undefined) return null;
  if (typeof value !== "object") return value;
  if (isList(value)) return value.map(String);
  throw new CronosError("INVALID_ARGUMENT", "Invalid value of a row: expected one of a column");
}

/**
 * The StreamSeries response header with the token that resumes the stream before its first item.
 */
export const initialResumeTokenHeader = "cronos-start-token";
