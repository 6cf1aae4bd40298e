/**
 * Implements `cronosdb import csv` and `cronosdb import ndjson`, which turn the rows of a file into
 * documents or points.
 */
import { CronosError } from "../../base/errors.ts";
import { fixedOffsetZone } from "../../base/time-zone.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import { printExtendedValue } from "../../bson/extended-json.ts";
import { ShellTimeZone } from "../shell/zone.ts";
import { parseUtcOffsetMs } from "./cell-dates.ts";
import type { DayMonthOrder } from "./cell-dates.ts";
import { CellConversionCounter } from "./conversions.ts";
import type { CellConversionListener } from "./conversions.ts";
import { pluralize } from "./pluralize.ts";
import { columnTypes } from "./csv-columns.ts";
import type { ColumnType } from "./csv-columns.ts";
import { openCsvSource } from "./csv-source.ts";
import { DocumentImportWriter } from "./document-import-writer.ts";
import { openNdjsonSource } from "./ndjson-source.ts";
import type { PointColumnType } from "./point-format.ts";
import { openRepeatableInput } from "./repeatable-input.ts";
import { checkPointOverwrites, inferRowToPointMapping } from "./series-plan.ts";
import type { MeasurementRef } from "./series-schema.ts";
import { SeriesRowImporter, fetchStoredColumnTypes } from "./series-row-importer.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { readSourceBytes } from "./source-bytes.ts";
import type { RowSource, SourceRow } from "./source-rows.ts";
import { decodeSourceText } from "./source-text.ts";
import type { TransferFlags } from "./transfer-options.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { storedDataUnreadableWarning, ImportSchemaPredictor } from "./write-rules.ts";

export interface RowImportFlags extends TransferFlags {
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
  readonly dates?: DayMonthOrder;
  readonly tz?: string;
  readonly missing?: string;
  readonly allText?: boolean;
  readonly plain?: boolean;
}

interface RowsImport {
  readonly format: "csv" | "ndjson";
  readonly given: RowImportFlags;
  readonly types: Types;
  readonly zone: TimeZone | undefined;
  readonly link: TransferHttpClient;
  readonly tally: TransferProgressTracker;
  readonly conversions: CellConversionCounter;
  readonly text: () => AsyncIterable<string>;
}

export async function importRows(
  format: "csv" | "ndjson",
  { file, given }: { readonly file: string; readonly given: RowImportFlags },
  tally: TransferProgressTracker,
): Promise<void> {
  const types = typesOf(given.types);
  const zone = zoneOf(given.tz);
  const measurementRef = targetMeasurementOf(given);
  const link = new TransferHttpClient(given);
  const conversions = new CellConversionCounter();
  // NDJSON documents need only one pass, so piped input is imported as it arrives.
  const isOnePass = format === "ndjson" && measurementRef === undefined;
  const input = isOnePass ? undefined : await openRepeatableInput(file, tally.read);
  let encoding = format === "csv" ? "utf-8" : undefined;
  const text = () => {
    const bytes = input?.read() ?? readSourceBytes(file, tally.read);
    return decodeSourceText(bytes, given.encoding, (found) => (encoding = found));
  };
  const job = { format, given, types, zone, link, tally, conversions, text };
  try {
    await (measurementRef === undefined ? importDocuments(job) : importPoints(job, measurementRef));
  } finally {
    input?.close();
    if (encoding !== undefined) tally.note(`Encoding: ${encoding}`);
    for (const note of conversions.notes()) tally.note(note);
  }
}

async function importDocuments(job: RowsImport): Promise<void> {
  const { format, given, link, tally, conversions } = job;
  const { bucket = "", namespace, id, dryRun: isDryRun = false } = given;
  if (format === "ndjson" && (given.types ?? given.tz) !== undefined) {
    tally.note("--types and --tz have no effect: documents keep the types that the JSON has");
  }
  const source = await sourceOf(job);
  const columns = Array.from(source.columns.values(), ({ name, label }) => `${name} ${label}`);
  if (columns.length > 0) tally.note(`Columns: ${columns.join(", ")}`);
  reportColumnHints(source, [], tally);
  if (!isDryRun) await createNamespace(given);
  const sink = new DocumentImportWriter(link, { bucket, namespace, id, isDryRun }, tally);
  await readRows(job, source, ({ document, line }) => {
    const own = id === undefined || id === "_id" ? undefined : document.get("_id");
    if (own !== undefined) conversions.count("_id", "replacedId", printExtendedValue(own));
    return sink.add(document, `Line ${line}`);
  });
  await sink.end();
}

async function importPoints(job: RowsImport, measurementRef: MeasurementRef): Promise<void> {
  const { given, types, zone, link, tally, conversions } = job;
  const { time, allText: isAllText, dryRun: isDryRun = false } = given;
  const stored = await fetchStoredColumnTypes(link, measurementRef);
  const source = await sourceOf(job, stored, measurementRef.measurement);
  const target = { ...measurementRef, time, zone, types, stored, isAllText, isDryRun };
  const series = { link, source, target, tally };
  const layout = await inferRowToPointMapping(series);
  if (layout === undefined) return readRows(job, source, async () => {});
  const { time: day, clock, doubt } = layout.times;
  const shown = Array.from(layout.types, ([name, type]) => `${name} ${type}`).join(", ");
  tally.note(`Time: ${clock === undefined ? day : `${day} and ${clock}`}; columns: ${shown}`);
  if (doubt !== undefined) tally.note(doubt);
  reportColumnHints(source, [day], tally);
  const last = [...layout.types.keys()].at(-1);
  if (last !== undefined && [...layout.types.values()].every((type) => type === "tag")) {
    tally.note(`A point needs a field: name the column of values, as in --types '${last}=text'`);
  }
  const planned = new ImportSchemaPredictor(link);
  await planned.create(measurementRef.database);
  const rules = await planned.rulesFor(
    { database: measurementRef.database },
    measurementRef.measurement,
  );
  if (!planned.isComplete) tally.note(storedDataUnreadableWarning);
  const merged = await checkPointOverwrites(series, layout, rules);
  const count: CellConversionListener = (column, kind, value) => {
    const isOrdered = kind === "repeatedHour" && column === day && Boolean(layout.laterLines?.size);
    conversions.count(column, isOrdered ? "orderedHour" : kind, value);
  };
  const sink = new SeriesRowImporter({ ...series, layout, rules }, count);
  await sink.begin();
  await readRows({ ...job, conversions: { count } }, source, (row) => sink.add(row));
  await sink.end();
  tally.wrote(-Math.min(merged, tally.written));
}

/**
 * Opens the row source. `stored` has the measurement's existing types, and is undefined when
 * importing documents.
 */
async function sourceOf(
  { format, given, types, zone, tally, text }: RowsImport,
  stored?: ReadonlyMap<string, PointColumnType>,
  measurement?: string,
): Promise<RowSource> {
  if (format === "ndjson") return openNdjsonSource(text, { isSeries: stored !== undefined });
  const known = Array.from(stored ?? [], ([name, type]) => {
    return [name, type === "string" ? "text" : type] as const;
  });
  return openCsvSource(text, {
    types,
    zone,
    measurement,
    knownTypes: new Map(known),
    decimal: given.decimal,
    dates: given.dates,
    delimiter: parseDelimiter(given.delimiter),
    columns: given.columns?.split(",").map((name) => name.trim()),
    missing: given.missing?.split(","),
    isAllText: given.allText,
    isPlain: given.plain,
    isSeries: stored !== undefined,
    // Pass the column names from the flags, because the rows are later accessed with that spelling.
    named: [given.id ?? [], given.time ?? [], stored === undefined ? [] : [...types.keys()]].flat(),
    note: (line) => tally.note(line),
  });
}

/**
 * Adds notes about the columns to the summary, such as why one stays text. `times` are text columns
 * that are read as timestamps.
 */
function reportColumnHints(
  source: RowSource,
  times: readonly string[],
  tally: TransferProgressTracker,
): void {
  for (const { name, reason } of source.columns.values()) {
    if (reason !== undefined && !times.includes(name)) tally.note(`${name} stays text: ${reason}`);
  }
  for (const hint of source.hints) tally.note(hint);
  if (source.guessedDelimiter !== undefined) tally.note(`Delimiter: ${source.guessedDelimiter}`);
}

async function readRows(
  {
    format,
    tally,
    conversions,
  }: Pick<RowsImport, "format" | "tally"> & {
    readonly conversions: Pick<CellConversionCounter, "count">;
  },
  source: RowSource,
  add: (row: SourceRow) => Promise<void>,
): Promise<void> {
  let empty = 0;
  for await (const rows of source.read(conversions.count)) {
    for (const row of rows) {
      if ("reason" in row) tally.refuse(`Line ${row.line}`, row.reason);
      else if (row.document.size === 0 && format === "csv") empty++;
      else await add(row);
    }
  }
  if (empty > 0) tally.note(`Left out: ${pluralize(empty, "rows")} without a value`);
}

/**
 * Creates the namespace and ignores errors, because it may already exist. Other problems surface
 * with the first write.
 */
async function createNamespace(given: RowImportFlags): Promise<void> {
  if (given.namespace === undefined) return;
  const body = { command: ["NAMESPACE", "CREATE", given.namespace] };
  const answer = await new TransferHttpClient(given).request("/api/v1/command", { body });
  await answer.text();
}

type Types = ReadonlyMap<string, ColumnType>;

/** Returns the measurement named by --series, or undefined if the target is a bucket. */
function targetMeasurementOf({ bucket, series }: RowImportFlags): MeasurementRef | undefined {
  if ((bucket === undefined) === (series === undefined)) {
    const text = "Say --bucket name, or --series database.measurement";
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  if (series === undefined) return undefined;
  const [, database, measurement] = /^([^.]+)\.(.+)$/.exec(series) ?? [];
  if (database !== undefined && measurement !== undefined) return { database, measurement };
  const text = `Invalid --series ${series}: expected database.measurement`;
  throw new CronosError("INVALID_ARGUMENT", text);
}

function zoneOf(name: string | undefined): TimeZone | undefined {
  if (name === undefined) return undefined;
  const utcOffsetMs = parseUtcOffsetMs(name);
  return utcOffsetMs === undefined ? ShellTimeZone.named(name).rules : fixedOffsetZone(utcOffsetMs);
}

function typesOf(text = ""): Types {
  // Split only at commas that follow "=type", because a column name may contain commas.
  const pairs = text.split(/(?<==\w*\s*),/).filter((part) => part.trim() !== "");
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

function parseDelimiter(delimiter: string | undefined): string | undefined {
  if (delimiter === undefined || delimiter.length === 1) return delimiter;
  if (delimiter === "tab" || delimiter === "\\t") return "\t";
  const text = `Invalid --delimiter ${delimiter}: expected one character, or tab`;
  throw new CronosError("INVALID_ARGUMENT", text);
}
