/** The types of a streamed query result: chunks of rows, and the outcome of each statement. */
import type { ErrorCode } from "../../../base/errors.ts";
import type { SeriesChunk, CellValue } from "../../../influxql/result.ts";

/**
 * One value in a result row. A list occurs only in the destinations column of SHOW SUBSCRIPTIONS.
 */
export type ResultCell = CellValue | readonly string[];

/** Some rows of one series. A table without a name has the name "". */
export interface ResultSeries extends Omit<SeriesChunk, "rows"> {
  readonly rows: readonly (readonly ResultCell[])[];
}

/** A warning or note that accompanies a statement's rows. */
export interface StatementMessage {
  readonly level: "warning" | "info";
  readonly text: string;
}

/**
 * One item of a query's result. Each statement in turn produces any number of "series" events and
 * one "end" event.
 */
export type QueryResultItem =
  | { readonly kind: "series"; readonly statementId: number; readonly series: ResultSeries }
  | {
      readonly kind: "end";
      readonly statementId: number;
      readonly messages: readonly StatementMessage[];
      /** The error message if the statement failed, worded as in InfluxDB 1.x. */
      readonly error: string | undefined;
      /** The code of the error. It is absent if the statement was not executed. */
      readonly code?: ErrorCode | undefined;
    };

/** Returns a result series without times and tags, as SHOW statements produce. */
export function createResultTable(
  columns: readonly string[],
  rows: readonly (readonly ResultCell[])[],
  name = "",
): ResultSeries {
  const types = columns.map(() => "unknown" as const);
  return { name, tags: [], columns, types, rows, isPartial: false };
}
