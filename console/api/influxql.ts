/** Runs InfluxQL statements through the /query endpoint. */
import { ApiError, linesOf, readServerSentEvents, request, serverUrl } from "./request.ts";
import type { StatementResult } from "./series-results.ts";

export interface InfluxQuery {
  readonly text: string;
  readonly database?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Yields the results in chunks, with times in Unix ms. Ending the iteration cancels the query. */
export async function* queryResults({
  text,
  database = "",
  signal,
}: InfluxQuery): AsyncGenerator<StatementResult> {
  const fields = { q: text, db: database, epoch: "ms", chunked: "true", chunk_size: "5000" };
  const init = { method: "POST", body: new URLSearchParams(fields), signal: signal ?? null };
  for await (const line of linesOf(await request(serverUrl("/query"), init))) {
    if (line === "") continue;
    const chunk: StatementResult & { readonly results?: readonly StatementResult[] } = parse(line);
    for (const result of chunk.results ?? [chunk]) yield checked(result);
  }
}

/** Subscribes to the live results of a SELECT. */
export async function streamQuery({
  text,
  database = "",
  signal,
}: InfluxQuery): Promise<AsyncIterable<StatementResult>> {
  const url = serverUrl("/query");
  url.search = String(new URLSearchParams({ q: text, db: database, epoch: "ms", stream: "sse" }));
  return readServerSentEvents<StatementResult>(await request(url, { signal: signal ?? null }));
}

/** Returns all rows of a small result as objects keyed by column name. */
export async function queryRows<Row>(question: InfluxQuery): Promise<Row[]> {
  const all: Row[] = [];
  for await (const { series = [] } of queryResults(question)) {
    for (const { columns, values = [] } of series) {
      for (const row of values) {
        all.push(Object.fromEntries(columns.map((name, at) => [name, row[at]])) as Row);
      }
    }
  }
  return all;
}

function checked(result: StatementResult): StatementResult {
  if (result.error !== undefined) throw new ApiError("", result.error);
  return result;
}

/**
 * Parses a result. Unsafe integers are kept as strings if the browser exposes their source text.
 */
function parse(line: string): StatementResult {
  if (!/[[,]-?\d{16}/.test(line)) return JSON.parse(line);
  return JSON.parse(line, (_key, value: unknown, told?: { readonly source?: string }) => {
    const isRounded = typeof value === "number" && !Number.isSafeInteger(value);
    return isRounded && /^-?\d+$/.test(told?.source ?? "") ? told?.source : value;
  });
}
