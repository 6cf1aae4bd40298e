/** `cronosdb import csv` and `ndjson`: rows of a file become documents or points. */
import { CronosError } from "../../base/errors.ts";
import type { DayOrder } from "./cell-dates.ts";
import { columnTypes } from "./csv-columns.ts";
import type { ColumnType } from "./csv-columns.ts";
import { csvSource } from "./csv-source.ts";
import { DocumentSink } from "./document-sink.ts";
import { ndjsonSource } from "./ndjson-source.ts";
import { SeriesSink } from "./series-sink.ts";
import { ServerLink } from "./server-link.ts";
import { sourceBytes } from "./source-bytes.ts";
import { sourceText } from "./source-text.ts";
import type { TransferGiven } from "./transfer-options.ts";
import type { TransferTally } from "./transfer-tally.ts";

export interface RowsGiven extends TransferGiven {
  readonly bucket?: string;
  readonly namespace?: string;
  readonly series?: string;
  readonly id?: string;
  readonly time?: string;
  readonly types?: string;
  readonly encoding?: string;
  readonly delimiter?: string;
  readonly columns?: string;
  readonly decimal?: "." | ",";
  readonly dates?: DayOrder;
}

export async function importRows(
  format: "csv" | "ndjson",
  { file, given }: { readonly file: string; readonly given: RowsGiven },
  tally: TransferTally,
): Promise<void> {
  const types = typesOf(given.types);
  const sink = sinkOf({ ...given, types }, tally);
  if (given.bucket !== undefined && given.dryRun !== true) await createNamespace(given);
  const text = sourceText(sourceBytes(file, tally.read), given.encoding);
  const { delimiter, decimal, dates } = given;
  const columns = given.columns?.split(",").map((name) => name.trim());
  const note = (line: string): void => tally.note(line);
  const options = { types, delimiter: signOf(delimiter), decimal, dates, columns, note };
  // The sinks find these columns by the names that the flags have.
  const typed = given.series === undefined ? [] : [...types.keys()];
  const named = [given.id ?? [], given.time ?? [], typed].flat();
  const rows = format === "csv" ? csvSource(text, { ...options, named }) : ndjsonSource(text);
  for await (const row of rows) {
    if ("reason" in row) tally.refuse(`Line ${row.line}`, row.reason);
    else await sink(row.document, row.line);
  }
  await sink();
}

/** If it exists, that is an error. The first documents tell all others. */
async function createNamespace(given: RowsGiven): Promise<void> {
  if (given.namespace === undefined) return;
  const body = JSON.stringify({ command: ["NAMESPACE", "CREATE", given.namespace] });
  const headers = { "content-type": "application/json" };
  const answer = await new ServerLink(given).ask("/api/v1/command", { headers, body });
  await answer.arrayBuffer();
}

type Types = ReadonlyMap<string, ColumnType>;

/** Takes rows, and ends without one. */
function sinkOf(
  given: Omit<RowsGiven, "types"> & { readonly types: Types },
  tally: TransferTally,
): (document?: Parameters<SeriesSink["add"]>[0], line?: number) => Promise<void> {
  const { bucket, series, namespace, id, time, types, dryRun: isDryRun = false } = given;
  const link = new ServerLink(given);
  if ((bucket === undefined) === (series === undefined)) {
    throw new CronosError(
      "INVALID_ARGUMENT",
      "Say --bucket name, or --series database.measurement",
    );
  }
  if (bucket !== undefined) {
    const sink = new DocumentSink(link, { bucket, namespace, id, isDryRun }, tally);
    return (row, line) => (row === undefined ? sink.end() : sink.add(row, `Line ${line}`));
  }
  const [, database, measurement] = /^([^.]+)\.(.+)$/.exec(series ?? "") ?? [];
  if (database === undefined || measurement === undefined) {
    const text = `Invalid --series ${series}: expected database.measurement`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  const sink = new SeriesSink(link, { database, measurement, time, types, isDryRun }, tally);
  return (row, line = 0) => (row === undefined ? sink.end() : sink.add(row, line));
}

function typesOf(text = ""): Types {
  const pairs = text.split(",").filter((part) => part.trim() !== "");
  return new Map(
    pairs.map((pair) => {
      const [, name = "", given = ""] = /^(.*)=(.*)$/.exec(pair.trim()) ?? [];
      const type = columnTypes.find((each) => each === given);
      if (type !== undefined) return [name, type];
      const expected = `column=type, with a type of ${columnTypes.join(", ")}`;
      throw new CronosError("INVALID_ARGUMENT", `Invalid --types ${pair}: expected ${expected}`);
    }),
  );
}

function signOf(delimiter: string | undefined): string | undefined {
  if (delimiter === undefined || delimiter.length === 1) return delimiter;
  if (delimiter === "tab" || delimiter === "\\t") return "\t";
  const text = `Invalid --delimiter ${delimiter}: expected one character, or tab`;
  throw new CronosError("INVALID_ARGUMENT", text);
}
