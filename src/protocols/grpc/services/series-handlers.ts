/**
 * Serves the time-series rpcs of DataService. engine/auth checks the permissions, using the
 * credentials of each call. Responses are sent no faster than the client reads them.
 */
import { Metadata } from "@grpc/grpc-js";
import type {
  ServerUnaryCall,
  ServerWritableStream,
  UntypedServiceImplementation,
  sendUnaryData,
} from "@grpc/grpc-js";
import type {
  SeriesAccessControl,
  SeriesCaller,
} from "../../../engine/operations/series-access.ts";
import { parseSeriesCredentials } from "../../../engine/series/access/series-credentials.ts";
import { iterateWhileAllowed } from "../../../engine/auth/while-allowed.ts";
import { queryPromqlParts } from "../../../engine/series/promql/promql-parts.ts";
import { RESULT_CHUNK_ROWS } from "../../../engine/series/statements/local-series.ts";
import type { SeriesServices } from "../../../engine/series/statements/local-series.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { enforceRequestLimits } from "./call-limits.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { promqlPartToMessage, promqlQueryFromMessage } from "../messages/promql-messages.ts";
import {
  queryEventToMessage,
  streamItemToMessage,
  queryFromMessage,
  initialResumeTokenHeader,
} from "../messages/series-messages.ts";
import type {
  QueryPromqlRequest,
  QuerySeriesRequest,
  StreamSeriesRequest,
  WriteSeriesRequest,
  WriteSeriesResponse,
} from "../messages/series-types.ts";
import { streamResponses } from "./stream-responses.ts";
import { unaryHandler } from "./unary.ts";

type WriteCall = ServerUnaryCall<WriteSeriesRequest, WriteSeriesResponse>;
type QueryCall = ServerWritableStream<QuerySeriesRequest, object>;
type PromqlCall = ServerWritableStream<QueryPromqlRequest, object>;
type StreamCall = ServerWritableStream<StreamSeriesRequest, object>;

interface SeriesDependencies extends SeriesServices {
  readonly access: SeriesAccessControl;
  readonly limits: GrpcEngine["limits"];
}

/** Returns the time-series handlers, or none if the engine has no time series. */
export function seriesHandlers(
  engine: GrpcEngine,
  live: LongLivedCallRegistry,
): UntypedServiceImplementation {
  const { seriesWrites: writes, queries, seriesWork, seriesAccess: access } = engine;
  if (writes === undefined || queries === undefined) return {};
  if (seriesWork === undefined || access === undefined) return {};
  const { limits } = engine;
  const deps: SeriesDependencies = {
    writes,
    queries,
    streams: seriesWork.streams,
    access,
    limits,
  };
  return {
    WriteSeries: (call: WriteCall, callback: sendUnaryData<WriteSeriesResponse>) => {
      unaryHandler((request: WriteSeriesRequest) => write(deps, call, request))(call, callback);
    },
    QuerySeries: (call: QueryCall) => {
      streamResponses(call, live, (stop) => queryResponses(deps, call, stop));
    },
    QueryPromql: (call: PromqlCall) => {
      streamResponses(call, live, (stop) => promqlResponses(deps, call, stop));
    },
    StreamSeries: (call: StreamCall) => {
      streamResponses(call, live, (stop) => streamItemResponses(deps, call, stop));
    },
  };
}

type AnyCall = Pick<ServerUnaryCall<object, object>, "metadata" | "getPeer" | "request">;

export type SeriesCall = Omit<AnyCall, "request">;

/** Returns the caller that the call's credentials identify. Rejects with UNAUTHENTICATED. */
export async function authenticateSeriesCall(
  access: SeriesAccessControl,
  call: SeriesCall,
): Promise<SeriesCaller> {
  const [header] = call.metadata.get("authorization");
  const credentials = parseSeriesCredentials(
    new Map(),
    header === undefined ? header : String(header),
  );
  await access.verify(credentials, call.getPeer());
  return access.authenticate(credentials, call.getPeer());
}

/**
 * Authenticates the call and applies its limits. Rejects with UNAUTHENTICATED or LIMIT_EXCEEDED.
 */
async function callerOf({ access }: SeriesDependencies, call: AnyCall): Promise<SeriesCaller> {
  const sender = await authenticateSeriesCall(access, call);
  if (sender !== "nobody") enforceRequestLimits(call.metadata, call.request, { sender });
  return sender;
}

async function write(
  deps: SeriesDependencies,
  call: AnyCall,
  request: WriteSeriesRequest,
): Promise<WriteSeriesResponse> {
  const { database, lines } = request;
  const caller = await callerOf(deps, call);
  deps.access.authorizeWrite(caller, { database, lines, client: call.getPeer() });
  if (caller !== "nobody") deps.limits?.admitPoints(caller, database, lines);
  const { message = "", stored, dropped, unreadable } = await deps.writes.write(request);
  return { message, stored, dropped, unreadable };
}

async function* queryResponses(
  deps: SeriesDependencies,
  call: QueryCall,
  signal: AbortSignal,
): AsyncGenerator<object, undefined> {
  const { access } = deps;
  const caller = await callerOf(deps, call);
  const { params, ...request } = queryFromMessage(call.request);
  const statements = parseQuery(request.text, params);
  const { database } = request;
  access.authorizeQuery(caller, statements, { database, client: call.getPeer() });
  const events = deps.queries.run({
    ...request,
    statements,
    signal,
    isReadOnly: false,
    chunkRows: RESULT_CHUNK_ROWS,
    asker: access.queryCallerOf(caller, call.getPeer()),
  });
  for await (const event of events) yield queryEventToMessage(event);
  return undefined;
}

async function* promqlResponses(
  deps: SeriesDependencies,
  call: PromqlCall,
  signal: AbortSignal,
): AsyncGenerator<object, undefined> {
  const caller = await callerOf(deps, call);
  const query = promqlQueryFromMessage(call.request);
  const reader = deps.access.authorizeMetrics(caller, { ...query, client: call.getPeer() });
  const parts = queryPromqlParts(deps.queries.promql, { ...query, ...reader, signal });
  for await (const part of parts) yield promqlPartToMessage(part);
  return undefined;
}

async function* streamItemResponses(
  deps: SeriesDependencies,
  call: StreamCall,
  signal: AbortSignal,
): AsyncGenerator<object, undefined> {
  const { query, token } = call.request;
  const caller = await callerOf(deps, call);
  const empty = { database: "", policy: "", text: "", parameters: {} };
  const { params, ...request } = queryFromMessage(query ?? empty);
  const statements = parseQuery(request.text, params);
  const scope = { database: request.database, client: call.getPeer() };
  const check = (): void => deps.access.authorizeQuery(caller, statements, scope);
  check();
  const resumed = token === "" ? {} : { token };
  const opened = deps.streams.open({ ...request, parameters: params, ...resumed });
  // Check again whenever privileges change, because one can be revoked while the stream is open.
  const onChange = (listener: () => void): (() => void) => deps.access.onChange(listener);
  const items = iterateWhileAllowed(opened, { check, onChange });
  // End the iterator as soon as the client cancels, because the next row may be hours away.
  signal.addEventListener("abort", () => void items.return?.());
  const metadata = new Metadata();
  metadata.set(initialResumeTokenHeader, opened.startToken);
  call.sendMetadata(metadata);
  for await (const item of items) yield streamItemToMessage(item);
  return undefined;
}
