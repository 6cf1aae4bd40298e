/** Runs InfluxQL statements through the /query endpoint. */
import { ApiError, linesOf, messagesOf, request, serverUrl } from "./request.ts";
import type { Result } from "./series-answers.ts";

export interface Question {
  readonly text: string;
  readonly database?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Yields the results in chunks, with times in Unix ms. Ending the iteration cancels the query. */
export async function* results({ text, database = "", signal }: Question): AsyncGenerator<Result> {
  const fields = { q: text, db: database, epoch: "ms", chunked: "true", chunk_size: "5000" };
  const init = { method: "POST", body: new URLSearchParams(fields), signal: signal ?? null };
  for await (const line of linesOf(await request(serverUrl("/query"), init))) {
    if (line === "") continue;
    const chunk: Result & { readonly results?: readonly Result[] } = parse(line);
    for (const result of chunk.results ?? [chunk]) yield checked(result);
  }
}

/** Subscribes to the live results of a SELECT. */
export async function stream({
  text,
  database = "",
  signal,
}: Question): Promise<AsyncIterable<Result>> {
  const url = serverUrl("/query");
  url.search = String(new URLSearchParams({ q: text, db: database, epoch: "ms", stream: "sse" }));
  return messagesOf<Result>(await request(url, { signal: signal ?? null }));
}

/** Returns all rows of a small result as objects keyed by column name. */
export async function rows<Row>(question: Question): Promise<Row[]> {
  const all: Row[] = [];
  for await (const { series = [] } of results(question)) {
    for (const { columns, values = [] } of series) {
      for (const row of values) {
        all.push(Object.fromEntries(columns.map((name, at) => [name, row[at]])) as Row);
      }
    }
  }
  return all;
}

function checked(result: Result): Result {
  if (result.error !== undefined) throw new ApiError("", result.error);
  return result;
}

/**
 * Parses a result. Unsafe integers are kept as strings if the browser exposes their source text.
 */
function parse(line: string): Result {
  if (!/[[,]-?\d{16}/.test(line)) return JSON.parse(line);
  return JSON.parse(line, (_key, value: unknown, told?: { readonly source?: string }) => {
    const isRounded = typeof value === "number" && !Number.isSafeInteger(value);
    return isRounded && /^-?\d+$/.test(told?.source ?? "") ? told?.source : value;
  });
}
