/** The result of a query: series of rows, piece by piece, and the outcome of each statement. */
import type { ErrorCode } from "../../../base/errors.ts";
import type { SeriesChunk, Value } from "../../../influxql/result.ts";

/** A value of a result; lists are destinations of subscriptions. */
export type Cell = Value | readonly string[];

/** Some rows of one series. A table without a name has the name "". */
export interface ResultSeries extends Omit<SeriesChunk, "rows"> {
  readonly rows: readonly (readonly Cell[])[];
}

/** A message to the user beside the rows. */
export interface Message {
  readonly level: "warning" | "info";
  readonly text: string;
}

/** The statements of a query answer one after the other, each with any series and one end. */
export type QueryEvent =
  | { readonly kind: "series"; readonly statementId: number; readonly series: ResultSeries }
  | {
      readonly kind: "end";
      readonly statementId: number;
      readonly messages: readonly Message[];
      /** Why the statement failed, in the words of 1.x. */
      readonly error: string | undefined;
      /** Of that error; absent for a statement that was not executed. */
      readonly code?: ErrorCode | undefined;
    };

/** A series without times and tags, as SHOW gives them. */
export function table(
  columns: readonly string[],
  rows: readonly (readonly Cell[])[],
  name = "",
): ResultSeries {
  const types = columns.map(() => "unknown" as const);
  return { name, tags: [], columns, types, rows, isPartial: false };
}
