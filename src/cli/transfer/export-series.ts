/** Exports a database's points as line protocol, and query results as CSV or NDJSON. */
import { fetchContinuousQueries } from "./continuous-queries.ts";
import { formatTextCell } from "./export-documents.ts";
import { stringifyKeepingNegativeZero } from "./line-protocol.ts";
import type { WriteText } from "./output.ts";
import { parseQueryChunk } from "./query-chunk.ts";
import { readPoints } from "./read-points.ts";
import {
  fetchAllFieldTypes,
  resolveDatabaseNames,
  createDatabaseStatement,
  preferredFieldKind,
  retentionPolicyStatement,
  quoteInfluxIdentifier,
  queryRows,
} from "./series-schema.ts";
import type { FieldKind } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import { reportFieldTypeChangeLosses } from "./field-type-change-losses.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { CronosError } from "../../base/errors.ts";
import type { Source, Statement } from "../../influxql/ast.ts";
import { isWriteStatement } from "../../influxql/is-write-statement.ts";
import { ParseError } from "../../influxql/parse-error.ts";
import { parseQuery } from "../../influxql/parse.ts";
import { printStatement } from "../../influxql/print-statement.ts";

/** The column with the name of the measurement, as InfluxDB 2 calls it. */
const MEASUREMENT = "_measurement";
const LINE_ENDS =
  "has texts with line ends, which influx -import changes: export to http://host:8086 instead";

/** Writes policies, continuous queries and points in the format of `influx_inspect export`. */
export async function exportPoints(
  {
    link,
    database: wanted,
  }: { readonly link: TransferHttpClient; readonly database: string | undefined },
  write: WriteText,
  tally: TransferProgressTracker,
): Promise<void> {
  const policiesOf = new Map<string, readonly string[][]>();
  for (const database of await resolveDatabaseNames(link, wanted)) {
    const show = `SHOW RETENTION POLICIES ON ${quoteInfluxIdentifier(database)}`;
    policiesOf.set(database, await queryRows(link, show));
  }
  await write("# DDL\n");
  for (const [database, policies] of policiesOf) {
    await write(`${createDatabaseStatement(database, policies)}\n`);
    for (const policy of policies) {
      // The autogen policy is created with the database, so it can only be altered.
      const verb = policy[0] === "autogen" ? "ALTER" : "CREATE";
      // Omit an autogen policy with default durations, so that an import does not needlessly alter
      // an existing database.
      if (verb === "ALTER" && policy[1] === "0s" && policy[2] === "168h0m0s") continue;
      await write(`${retentionPolicyStatement(verb, database, policy)}\n`);
    }
  }
  for (const { database, text, place } of await fetchContinuousQueries(link)) {
    if (!policiesOf.has(database)) continue;
    await write(`${text}\n`);
    tally.note(place);
  }
  await write("# DML\n");
  for (const [database, policies] of policiesOf) {
    await write(`# CONTEXT-DATABASE:${database}\n`);
    const measurements = await queryRows(
      link,
      `SHOW MEASUREMENTS ON ${quoteInfluxIdentifier(database)}`,
    );
    for (const [policy = ""] of policies) {
      await write(`# CONTEXT-RETENTION-POLICY:${policy}\n`);
      for (const [measurement = ""] of measurements) {
        for await (const lines of readPoints(link, { database, policy, measurement })) {
          if (lines.length > 0) await write(`${lines.join("\n")}\n`);
          const hasLineEnds = lines.some((line) => /[\r\n]/.test(line));
          if (hasLineEnds) tally.note(`${database}.${measurement} ${LINE_ENDS}`);
          tally.wrote(lines.length);
        }
      }
    }
  }
  await reportFieldTypeChangeLosses(link, wanted, tally);
}

export interface QueryExportOptions {
  readonly link: TransferHttpClient;
  readonly database: string | undefined;
  readonly query: string;
  readonly format: "csv" | "ndjson";
  readonly isPlain?: boolean;
}

/**
 * Writes the rows of a query. GROUP BY tags become columns, as does the measurement if the query
 * can return several.
 */
export async function exportQuery(
  { link, database: db, query: q, format, isPlain = false }: QueryExportOptions,
  write: WriteText,
  tally: TransferProgressTracker,
): Promise<void> {
  const sources = readingStatements(q).flatMap(sourcesOf);
  const hasNames = sources.length > 1 || sources.some(({ name }) => name === undefined);
  const database = sources.find((source) => source.database !== "")?.database ?? db;
  const types = new Map<string, ReadonlyMap<string, readonly FieldKind[]>>();
  const flags = new Set<string>();
  let header: string | undefined;
  for await (const text of link.lines("/query", { query: { db, q } })) {
    for (const table of parseQueryChunk(text, link)) {
      const { name: measurement = "", tags = {}, columns, values = [] } = table;
      if (!types.has(measurement) && database !== undefined && measurement !== "") {
        types.set(measurement, await fetchAllFieldTypes(link, { database, measurement }));
      }
      const labels = Object.entries(hasNames ? { [MEASUREMENT]: measurement, ...tags } : tags);
      const names = [columns[0] ?? "", ...labels.map(([name]) => name), ...columns.slice(1)];
      const kinds = names.map((name) => types.get(measurement)?.get(name) ?? []);
      const isFloat = kinds.map((all) => all.includes("float"));
      const style = { isFloat, isPlain, hasTime: names[0] === "time" };
      if (style.hasTime) addTypeFlags({ measurement, names, kinds }, flags, tally);
      const own = names.map((name) => formatTextCell(name, isPlain)).join(",");
      if (format === "csv" && header !== own) {
        if (header !== undefined) throw severalTables(header, own);
        await write(`${(header = own)}\n`);
      }
      // The server returns an empty string for a tag that the series does not have.
      const labelValues = labels.map(([, value]) => (value === "" ? null : value));
      for (const [first, ...others] of values) {
        const row = [first, ...labelValues, ...others];
        await write(format === "csv" ? csvRow(row, style) : jsonRow(row, names, isFloat));
        tally.wrote(1);
      }
    }
  }
  if (flags.size === 0) return;
  tally.note(`To import the rows with the same types, use --types '${[...flags].join(",")}'`);
}

interface TableKinds {
  readonly measurement: string;
  readonly names: readonly string[];
  /** The field types of each column. */
  readonly kinds: readonly (readonly FieldKind[])[];
}

/**
 * Adds --types entries to `flags` for string and unsigned fields, which an import would mistake for
 * tags and integers.
 */
function addTypeFlags(table: TableKinds, flags: Set<string>, tally: TransferProgressTracker): void {
  for (const [at, kinds] of table.kinds.entries()) {
    const [name = "", kind] = [table.names[at], preferredFieldKind(kinds)];
    if (kind === "unsigned") flags.add(`${name}=unsigned`);
    if (kind === "string") flags.add(`${name}=text`);
    if (kinds.length < 2) continue;
    const what = `${table.measurement}.${name} has the types ${kinds.join(" and ")}`;
    tally.note(`${what}: a query returns one and may leave out the others; export influx has all`);
  }
}

/**
 * Returns the measurements that a statement reads. An undefined `name` stands for any number of
 * measurements.
 */
function sourcesOf(statement: Statement): { database: string; name: string | undefined }[] {
  const isByMeasurement = ["select", "show field keys", "show tag keys", "show tag values"];
  if (!isByMeasurement.includes(statement.kind) || !("sources" in statement)) return [];
  const sources: readonly Source[] = statement.sources;
  if (sources.length === 0) return [{ database: "", name: undefined }];
  return sources.flatMap((source) => {
    if (source.kind === "subquery") return sourcesOf(source.statement);
    // Count a join or a merge as one source, because it returns a single table.
    if (source.kind !== "measurement") return [{ database: "", name: "" }];
    return [{ database: source.database, name: source.regex ? undefined : source.name }];
  });
}

function readingStatements(query: string): readonly Statement[] {
  let statements: readonly Statement[];
  try {
    statements = parseQuery(query);
  } catch (cause) {
    if (!(cause instanceof ParseError)) throw cause;
    throw new CronosError("INVALID_ARGUMENT", `--query: ${cause.message}`, { cause });
  }
  const change = statements.find(isWriteStatement);
  if (change === undefined) return statements;
  const state = "an export only reads, with SELECT or SHOW";
  throw new CronosError("INVALID_ARGUMENT", `--query has ${printStatement(change)}: ${state}`);
}

interface RowStyle {
  readonly isFloat: readonly boolean[];
  readonly isPlain: boolean;
  readonly hasTime: boolean;
}

function csvRow(row: readonly unknown[], { isFloat, isPlain, hasTime }: RowStyle): string {
  const cells = row.map((value, at) => {
    if (value === null || value === undefined) return "";
    // Write the time column without the apostrophe that marks text, so that it is imported as a
    // date.
    if (typeof value !== "string" || (at === 0 && hasTime)) return numberText(value, isFloat[at]);
    return formatTextCell(value, isPlain);
  });
  return `${cells.join(",")}\n`;
}

function jsonRow(
  row: readonly unknown[],
  names: readonly string[],
  isFloat: readonly boolean[],
): string {
  const members = row.flatMap((value, at) => {
    if (value === null || value === undefined) return [];
    const text = typeof value === "string" ? JSON.stringify(value) : numberText(value, isFloat[at]);
    return [`${JSON.stringify(names[at])}:${text}`];
  });
  return `{${members.join(",")}}\n`;
}

/**
 * Formats a number. Whole values of a float field get ".0", so that they are imported as floats.
 */
function numberText(value: unknown, isFloat: boolean | undefined): string {
  const text =
    typeof value === "object" ? JSON.stringify(value) : stringifyKeepingNegativeZero(value);
  return isFloat === true && /^-?\d+$/.test(text) ? `${text}.0` : text;
}

function severalTables(first: string, second: string): CronosError {
  const text = `Tables have ${first} or ${second} as columns: export ndjson, or ask for one`;
  return new CronosError("INVALID_ARGUMENT", text);
}
