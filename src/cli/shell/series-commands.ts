/** Runs InfluxQL statements, and the INSERT command known from InfluxDB's shell. */
import { isWriteStatement } from "../../influxql/is-write-statement.ts";
import { ParseError } from "../../influxql/parse-error.ts";
import { parseQuery } from "../../influxql/parse.ts";
import { printStatement } from "../../influxql/print-statement.ts";
import type { Statement } from "../../influxql/ast.ts";
import type { StatementResponse } from "./responses.ts";
import { ServerError, usageError } from "./failures.ts";
import { parseJsonWithBigints, SeriesTablePrinter } from "./series-table-printer.ts";
import type { CommandContext } from "./session.ts";

const CHUNK_ROWS = 1000;

interface Chunk {
  readonly results?: readonly StatementResponse[];
  readonly error?: string;
}

/**
 * Runs a query and prints its results. `beforeChange` is called before a write, and can throw to
 * prevent it.
 */
export async function runAndPrintInfluxql(
  run: CommandContext,
  q: string,
  beforeChange: () => void,
): Promise<void> {
  const statements = statementsIn(q);
  const isChange = statements?.some(isWriteStatement) === true;
  if (isChange) beforeChange();
  const destroying = destroyingIn(statements);
  if (destroying !== undefined) {
    const { database } = run.session;
    const where =
      database === undefined || destroying.startsWith("DROP DATABASE") ? "" : ` in ${database}`;
    await run.confirm(`${destroying}${where} cannot be undone.`);
  }
  const tables = new SeriesTablePrinter(run);
  for await (const result of streamQueryResults(run, q)) await tables.add(result);
  if (tables.isEmpty && run.format === "table")
    await run.screen.print([isChange ? "OK" : "No rows"]);
}

/** Yields a query's results as they arrive. Throws if a statement fails. */
export async function* streamQueryResults(
  run: CommandContext,
  q: string,
): AsyncGenerator<StatementResponse> {
  const { session, signal } = run;
  const { link, database: db, policy: rp } = session;
  const query = { db, rp, chunked: true, chunk_size: CHUNK_ROWS };
  const body = new URLSearchParams({ q });
  const answer = await link.open({ method: "POST", path: "/query", query, body, signal });
  for await (const lines of answer.lines()) {
    for (const line of lines.filter((each) => each !== "")) {
      const chunk = parseJsonWithBigints(line) as Chunk;
      for (const result of chunk.results ?? [chunk]) {
        if (result.error !== undefined) throw new ServerError(withAdvice(result.error));
        yield result;
      }
    }
  }
}

/** Runs a SHOW statement and returns the values in its first column. */
export async function queryFirstColumn(run: CommandContext, q: string): Promise<string[]> {
  const names: string[] = [];
  for await (const { series = [] } of streamQueryResults(run, q)) {
    for (const { values = [] } of series) names.push(...values.map(([name]) => String(name)));
  }
  return names;
}

export async function insertPoints(run: CommandContext, body: string): Promise<void> {
  const { session, signal } = run;
  const { link, database: db, policy: rp } = session;
  if (db === undefined) throw usageError("INSERT needs a database: run use NAME first");
  if (body === "") throw usageError("INSERT needs a point, as in: INSERT cpu,host=a load=0.5");
  const answer = await link.open({
    method: "POST",
    path: "/write",
    query: { db, rp },
    body,
    signal,
  });
  await answer.text();
  if (run.format === "table") await run.screen.print(["OK"]);
}

/**
 * Parses the statements. Returns undefined on a syntax error, because a newer server may still
 * accept them.
 */
function statementsIn(text: string): readonly Statement[] | undefined {
  try {
    return parseQuery(text);
  } catch (error) {
    if (error instanceof ParseError) return undefined;
    throw error;
  }
}

function destroyingIn(statements: readonly Statement[] = []): string | undefined {
  const found = statements.filter(({ kind }) => kind === "delete" || kind.startsWith("drop"));
  return found.length === 0 ? undefined : found.map((each) => printStatement(each)).join("; ");
}

function withAdvice(error: string): string {
  return error === "database name required" ? `${error}: run use NAME first` : error;
}
