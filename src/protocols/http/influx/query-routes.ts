/**
 * Implements GET and POST /query of InfluxDB 1.x, and lists the other InfluxDB routes that are not
 * in write-routes.ts.
 */
import { Readable } from "node:stream";
import { isError } from "../../../base/any-realm.ts";
import { isCronosError } from "../../../base/errors.ts";
import { iterateWhileAllowed } from "../../../engine/auth/while-allowed.ts";
import { hasWritingStatement } from "../../../engine/operations/series-operations.ts";
import type { QueryResultItem } from "../../../engine/series/results/query-result.ts";
import type { Statement } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { machineClock } from "../../../ports/real-clock.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { negotiateMediaType } from "./accepted-type.ts";
import { debugRoutes } from "./debug-routes.ts";
import { encodeCsv } from "./encode-csv.ts";
import { encodeJsonChunks, encodeJsonDocument } from "./encode-json.ts";
import { encodeMsgpack } from "./encode-msgpack.ts";
import { indentJson } from "./indent-json.ts";
import { coalesceChunks } from "./coalesce-chunks.ts";
import { compressedResponse, joined, shortOrStream } from "./response-body.ts";
import type { InfluxResponse, InfluxBackend, InfluxRequest, InfluxRoute } from "./influx-route.ts";
import { influxErrorResponse } from "./influx-route.ts";
import { influxLegacyRoutes } from "./legacy-routes.ts";
import { prometheusApiRoutes } from "./prometheus/api-routes.ts";
import { prometheusRoutes } from "./prometheus/prometheus-routes.ts";
import { prometheusRuleRoutes } from "./prometheus/rule-routes.ts";
import { parseBoundParameters, parseEpochUnit, readRequestParameters } from "./query-parameters.ts";
import { isStreamFormat, streamResponse } from "./stream-response.ts";
import { otlpRoute } from "./otlp/otlp-route.ts";
import { writeV3Route } from "./write-lp-route.ts";

/** The number of rows encoded at a time when the response is not chunked. */
const PIECE_ROWS = 1000;
/** The default of the chunk_size parameter. */
const CHUNK_ROWS = 10_000;

const query: InfluxRoute = {
  methods: ["GET", "POST"],
  path: "/query",
  reads: true,
  counts: "queries",
  async handle(request, backend) {
    const parameters = readRequestParameters(request);
    const text = (parameters.get("q") ?? "").trim();
    if (text === "") return influxErrorResponse(400, 'missing required parameter "q"');
    let statements: readonly Statement[];
    try {
      statements = parseQuery(text, parseBoundParameters(parameters.get("params")));
    } catch (error) {
      return influxErrorResponse(400, isError(error) ? error.message : String(error));
    }
    const scope = { database: parameters.get("db") ?? "", client: request.client };
    backend.access.authorizeQuery(request.caller, statements, scope);
    // The text may contain passwords and other users' data.
    request.describeAs([...new Set(statements.map(({ kind }) => kind))].join(", "));
    if (hasWritingStatement(statements)) await request.beforeWriting();
    const parsedQuery = { request, parameters, statements, text };
    return parameters.has("stream") ? stream(parsedQuery, backend) : runQuery(parsedQuery, backend);
  },
};

/** The path for Flux queries of 2.x clients. */
const flux: InfluxRoute = {
  methods: ["POST"],
  path: "/api/v2/query",
  reads: true,
  async handle() {
    return influxErrorResponse(403, "Flux query service disabled: use InfluxQL at /query");
  },
};

export const influxQueryRoutes: readonly InfluxRoute[] = [
  query,
  flux,
  ...debugRoutes,
  ...influxLegacyRoutes,
  ...prometheusApiRoutes,
  ...prometheusRoutes,
  ...prometheusRuleRoutes,
  otlpRoute,
  writeV3Route,
];

interface ParsedQuery {
  readonly request: InfluxRequest;
  readonly parameters: ReadonlyMap<string, string>;
  readonly statements: readonly Statement[];
  readonly text: string;
}

async function runQuery(parsedQuery: ParsedQuery, backend: InfluxBackend): Promise<InfluxResponse> {
  const { request, parameters, statements, text } = parsedQuery;
  const isAsync = parameters.get("async") === "true";
  const events = backend.queries.run({
    statements,
    text,
    database: parameters.get("db") ?? "",
    policy: parameters.get("rp") ?? "",
    isReadOnly: request.method === "GET",
    chunkRows:
      parameters.get("chunked") === "true" ? chunkRows(parameters.get("chunk_size")) : PIECE_ROWS,
    isGathered: !isAsync && isBuffered(parsedQuery),
    asker: backend.access.queryCallerOf(request.caller, request.client),
    ...(isAsync ? {} : { signal: request.signal }),
  });
  if (isAsync) {
    void drain(events);
    return { status: 204 };
  }
  try {
    return await encoded(events, parsedQuery);
  } catch (error) {
    const isBusy = isCronosError(error, "OVERLOADED");
    if (isBusy || isCronosError(error))
      return influxErrorResponse(isBusy ? 503 : 500, error.message);
    throw error;
  }
}

/**
 * Starts a streaming query (stream=sse or ndjson). It resumes from the `token` parameter or the
 * Last-Event-ID header, if given.
 */
function stream(parsedQuery: ParsedQuery, backend: InfluxBackend): InfluxResponse {
  const { request, parameters, statements, text } = parsedQuery;
  const form = parameters.get("stream") ?? "";
  const { streams } = backend;
  if (!isStreamFormat(form) || streams === undefined) {
    return influxErrorResponse(400, `invalid stream "${form}": expected sse or ndjson`);
  }
  const last = request.headers["last-event-id"];
  const token = parameters.get("token") ?? (typeof last === "string" ? last : undefined);
  try {
    const items = streams.open({
      text,
      parameters: parseBoundParameters(parameters.get("params")),
      database: parameters.get("db") ?? "",
      policy: parameters.get("rp") ?? "",
      ...(token === undefined || token === "" ? {} : { token }),
    });
    const unit = parseEpochUnit(parameters.get("epoch"));
    const scope = { database: parameters.get("db") ?? "", client: request.client };
    const check = (): void => backend.access.authorizeQuery(request.caller, statements, scope);
    const onChange = (listener: () => void): (() => void) => backend.access.onChange(listener);
    const allowed = iterateWhileAllowed(items, { check, onChange });
    const warnings = items.warnings();
    return streamResponse(allowed, { form, unit, clock: streams.clock, warnings });
  } catch (error) {
    if (isCronosError(error, "OVERLOADED")) return influxErrorResponse(503, error.message);
    if (isCronosError(error, "NOT_FOUND")) return influxErrorResponse(404, error.message);
    return influxErrorResponse(400, isError(error) ? error.message : String(error));
  }
}

async function drain(events: AsyncIterable<QueryResultItem>): Promise<void> {
  // Discard results and errors, because no client is waiting for them.
  try {
    for await (const event of events) void event;
  } catch {
    return;
  }
}

/** Returns whether the response format needs all rows before it can send its first byte. */
function isBuffered({ request, parameters }: ParsedQuery): boolean {
  const type = negotiateMediaType(request);
  if (type === "application/x-msgpack") return true;
  const isPretty = request.query.get("pretty") === "true";
  return type === "application/json" && isPretty && parameters.get("chunked") !== "true";
}

/**
 * Waits for the first event, so that an error of the whole query is thrown before the status is
 * sent.
 */
async function awaitFirstEvent(
  events: AsyncGenerator<QueryResultItem>,
): Promise<AsyncIterable<QueryResultItem>> {
  const first = await events.next();
  return joined(first.done === true ? [] : [first.value], events);
}

async function encoded(
  events: AsyncGenerator<QueryResultItem>,
  parsedQuery: ParsedQuery,
): Promise<InfluxResponse> {
  const { request, parameters } = parsedQuery;
  const unit = parseEpochUnit(parameters.get("epoch"));
  const type = negotiateMediaType(request);
  if (type === "application/x-msgpack") {
    return compressedResponse({ type, body: await encodeMsgpack(events, unit) }, request);
  }
  if (type === "text/csv") {
    const pieces = coalesceChunks(encodeCsv(await awaitFirstEvent(events), unit));
    return compressedResponse({ type, body: Readable.from(pieces) }, request);
  }
  if (parameters.get("chunked") === "true") {
    return compressedResponse(
      { type, body: Readable.from(encodeJsonChunks(await awaitFirstEvent(events), unit)) },
      request,
    );
  }
  const document = encodeJsonDocument(events, unit);
  if (!isBuffered(parsedQuery)) {
    return compressedResponse({ type, body: await shortOrStream(document) }, request);
  }
  const pieces: string[] = [];
  for await (const piece of document) pieces.push(piece);
  const body = await runInSlices(indentJson(pieces), machineClock);
  return compressedResponse({ type, body }, request);
}

function chunkRows(text: string | undefined): number {
  const rows = Number(text ?? "");
  return Number.isSafeInteger(rows) && rows > 0 ? rows : CHUNK_ROWS;
}
