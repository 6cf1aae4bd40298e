/** Implements `SeriesBackend` for db.series() in an embedded database. */
import { parseQuery } from "../../../influxql/parse.ts";
import { queryPromqlParts } from "../promql/promql-parts.ts";
import { queryInterruptedError } from "../results/query-registry.ts";
import type { QueryResultItem } from "../results/query-result.ts";
import type { QueryService } from "./query-service.ts";
import type { SeriesBackend, SeriesBackendQuery } from "./series-api.ts";
import type { QueryStreamManager } from "../standing/query-stream-manager.ts";
import type { SeriesWriteService } from "../results/write-service.ts";

/** The number of rows in one chunk of a result. */
export const RESULT_CHUNK_ROWS = 1000;

export interface SeriesServices {
  readonly writes: Pick<SeriesWriteService, "write">;
  readonly queries: Pick<QueryService, "run" | "promql">;
  readonly streams: Pick<QueryStreamManager, "open">;
}

export function createLocalSeriesBackend({
  writes,
  queries,
  streams,
}: SeriesServices): SeriesBackend {
  return {
    write: (request) => writes.write(request),
    query: (request, signal) => runQuery(queries, request, signal),
    promql: (request, signal) => queryPromqlParts(queries.promql, { ...request, signal }),
    stream: async ({ params, ...request }) => streams.open({ ...request, parameters: params }),
  };
}

async function* runQuery(
  queries: SeriesServices["queries"],
  { params, ...request }: SeriesBackendQuery,
  signal: AbortSignal | undefined,
): AsyncGenerator<QueryResultItem, void, undefined> {
  if (signal?.aborted === true) throw queryInterruptedError();
  const statements = parseQuery(request.text, params);
  const run = { ...request, statements, isReadOnly: false, chunkRows: RESULT_CHUNK_ROWS };
  yield* queries.run({ ...run, ...(signal && { signal }) });
}
