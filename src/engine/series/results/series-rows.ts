/**
 * Converts the events of a query to row objects with one property per column, either streamed row
 * by row or collected into series.
 */
import { CronosError } from "../../../base/errors.ts";
import { MILLISECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { ResultCell, QueryResultItem, ResultSeries } from "./query-result.ts";

/** The maximum number of rows in a collected result. Larger results must be streamed. */
export const COLLECTED_ROWS_MAX = 1_000_000;

/** The form of times in rows: Unix ms as numbers, or ns since 1970 as bigints. */
export type SeriesTimes = "ms" | "ns";

/**
 * A row, by column name. Integers are numbers if that is exact, otherwise bigints. A missing value
 * is null.
 */
export type SeriesRow = Readonly<Record<string, ResultCell>>;

/** One series of a result. */
export interface SeriesResult<Row> {
  /** Index of the statement that returned the series, from 0. */
  readonly statement: number;
  /** Name of the measurement; "" for a result without a name. */
  readonly name: string;
  /** Values of the GROUP BY tags. */
  readonly tags: Readonly<Record<string, string>>;
  readonly columns: readonly string[];
  readonly rows: readonly Row[];
}

/** Turns rows into objects. */
export class RowObjectConverter<Row> {
  readonly #times: SeriesTimes;

  constructor(times: SeriesTimes = "ms") {
    if (times !== "ms" && times !== "ns") {
      const text = `Invalid times "${String(times)}": expected "ms" or "ns"`;
      throw new CronosError("INVALID_ARGUMENT", text);
    }
    this.#times = times;
  }

  read({ columns, types, rows }: Pick<ResultSeries, "columns" | "types" | "rows">): Row[] {
    return rows.map((row) => {
      const members = columns.map((column, at) => {
        const cell = row[at] ?? null;
        return [column, types[at] === "time" ? this.#time(cell) : cell] as const;
      });
      // The caller's `Row` type is not checked at run time.
      return Object.fromEntries(members) as Row;
    });
  }

  /**
   * Converts a time to the requested unit. Whole milliseconds are exact, and fractions are accurate
   * to a quarter of a microsecond.
   */
  #time(cell: ResultCell): ResultCell {
    if (typeof cell !== "bigint" || this.#times === "ns") return cell;
    return Number(cell / MILLISECOND_NS) + Number(cell % MILLISECOND_NS) / 1e6;
  }
}

/** Yields the rows of all series. A statement's error is thrown after the rows that precede it. */
export async function* streamResultRows<Row>(
  events: AsyncIterable<QueryResultItem>,
  times?: SeriesTimes,
): AsyncGenerator<Row, undefined, undefined> {
  const reader = new RowObjectConverter<Row>(times);
  for await (const event of events) {
    if (event.kind === "series") yield* reader.read(event.series);
    else throwFailure(event);
  }
  return undefined;
}

interface CollectedSeries<Row> extends SeriesResult<Row> {
  readonly rows: Row[];
}

/**
 * Collects all series. Rejects if a statement fails, or with TOO_LARGE if there are too many rows.
 */
export async function collectResultSeries<Row>(
  events: AsyncIterable<QueryResultItem>,
  times?: SeriesTimes,
): Promise<readonly SeriesResult<Row>[]> {
  const reader = new RowObjectConverter<Row>(times);
  const all: CollectedSeries<Row>[] = [];
  let gathered = 0;
  let open: CollectedSeries<Row> | undefined;
  for await (const event of events) {
    if (event.kind === "end") {
      throwFailure(event);
      continue;
    }
    const { name, tags, columns, isPartial, rows } = event.series;
    gathered += rows.length;
    if (gathered > COLLECTED_ROWS_MAX) {
      const most = `Result has more than ${COLLECTED_ROWS_MAX} rows`;
      throw new CronosError("TOO_LARGE", `${most}: iterate over them with rows()`);
    }
    if (open === undefined) {
      const statement = event.statementId;
      open = { statement, name, tags: Object.fromEntries(tags), columns, rows: [] };
      all.push(open);
    }
    for (const row of reader.read(event.series)) open.rows.push(row);
    if (!isPartial) open = undefined;
  }
  return all;
}

function throwFailure({
  error,
  code,
  statementId,
}: Extract<QueryResultItem, { kind: "end" }>): void {
  if (error === undefined) return;
  const details = { statement: statementId };
  throw new CronosError(code ?? "INVALID_ARGUMENT", error, { details });
}
