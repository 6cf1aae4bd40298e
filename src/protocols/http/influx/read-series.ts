/** Runs the queries that a route builds itself. The route must authorize them. */
import { CronosError } from "../../../base/errors.ts";
import type { ResultSeries } from "../../../engine/series/results/query-result.ts";
import type { Statement } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { quoteName, quoteString } from "../../../influxql/quote.ts";
import type { InfluxBackend, InfluxRequest } from "./influx-route.ts";

const CHUNK_ROWS = 1000;

const quoters = {
  identifier: quoteName,
  string: quoteString,
  regex: (source: string): string => `/${source.replaceAll("/", "\\/")}/`,
};

/** Returns a name, string or regular expression as it is written in the query. */
export type Literal = (kind: keyof typeof quoters, text: string) => string;

export interface BuiltQuery {
  readonly text: string;
  readonly statements: readonly Statement[];
}

/** Parses the statements that `build` returns. Throws INVALID_ARGUMENT. */
export function buildQuery(build: (literal: Literal) => readonly string[]): BuiltQuery {
  const parameters: Record<string, unknown> = {};
  let count = 0;
  const text = build((kind, value) => {
    // InfluxQL cannot quote these characters in every kind of literal, so such values become bound
    // parameters.
    if (!/[\n\r\0]/.test(value)) return quoters[kind](value);
    const name = `p${count++}`;
    parameters[name] = { [kind]: value };
    return `$${name}`;
  }).join("; ");
  return { text, statements: text === "" ? [] : parseQuery(text, parameters) };
}

export interface QueryTarget {
  readonly database: string;
  readonly request: InfluxRequest;
  readonly backend: InfluxBackend;
}

/** Yields the chunks of a query's result, and rejects with the error of a failed statement. */
export async function* readSeries(
  query: BuiltQuery,
  { database, request, backend }: QueryTarget,
): AsyncGenerator<{ readonly statementId: number; readonly series: ResultSeries }> {
  const { caller, client, signal } = request;
  const policy = request.query.get("rp") ?? "";
  const asker = backend.access.queryCallerOf(caller, client);
  const options = { database, policy, isReadOnly: true, chunkRows: CHUNK_ROWS, signal, asker };
  for await (const event of backend.queries.run({ ...options, ...query })) {
    if (event.kind === "series") yield event;
    else if (event.error !== undefined) {
      throw new CronosError(event.code ?? "INVALID_ARGUMENT", event.error);
    }
  }
}
