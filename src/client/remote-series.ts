/**
 * Implements db.series() over gRPC. Results are read only as fast as the caller's loop consumes
 * them, and leaving the loop cancels the call.
 */
import { once } from "node:events";
import type { Metadata } from "@grpc/grpc-js";
import { isWritingQuery } from "../engine/operations/series-operations.ts";
import type { PromqlBackendQuery, PromqlPart } from "../engine/series/promql/promql-parts.ts";
import { queryInterruptedError } from "../engine/series/results/query-registry.ts";
import type { QueryResultItem } from "../engine/series/results/query-result.ts";
import type {
  SeriesBackend,
  SeriesBackendStreamItem,
  SeriesBackendQuery,
  SeriesBackendStreamRequest,
} from "../engine/series/statements/series-api.ts";
import { grpcErrorToCronosError } from "../protocols/grpc/messages/grpc-status.ts";
import {
  promqlPartFromMessage,
  promqlQueryToMessage,
} from "../protocols/grpc/messages/promql-messages.ts";
import {
  queryEventFromMessage,
  streamItemFromMessage,
  queryToMessage,
  initialResumeTokenHeader,
} from "../protocols/grpc/messages/series-messages.ts";
import type {
  QueryPromqlPartMessage,
  QuerySeriesPartMessage,
  StreamSeriesPartMessage,
  WriteSeriesResponse,
} from "../protocols/grpc/messages/series-types.ts";
import type { RpcClient } from "./rpc-client.ts";
import { createResumableStream } from "./resumable-stream.ts";

export function createRemoteSeriesSource(calls: RpcClient): SeriesBackend {
  return {
    write: async (given) => {
      const request = given instanceof Promise ? await given : given;
      const answer = await calls.call<WriteSeriesResponse>("DataService", "WriteSeries", request);
      return { ...answer, message: answer.message === "" ? undefined : answer.message };
    },
    query: (request, signal) => runQuery(calls, request, signal),
    promql: (request, signal) => runPromql(calls, request, signal),
    stream: (request) => openStream(calls, request),
  };
}

async function* runQuery(
  calls: RpcClient,
  request: SeriesBackendQuery,
  signal: AbortSignal | undefined,
): AsyncGenerator<QueryResultItem, void, undefined> {
  const rpc = { service: "DataService", name: "QuerySeries" } as const;
  const options = { signal, isRepeatable: !isWritingQuery(request.text, request.params) };
  try {
    for await (const part of calls.responses(rpc, queryToMessage(request), options)) {
      yield queryEventFromMessage(part as QuerySeriesPartMessage);
    }
  } catch (error) {
    throw signal?.aborted === true ? queryInterruptedError() : error;
  }
}

async function* runPromql(
  calls: RpcClient,
  request: PromqlBackendQuery,
  signal: AbortSignal | undefined,
): AsyncGenerator<PromqlPart, void, undefined> {
  const rpc = { service: "DataService", name: "QueryPromql" } as const;
  const options = { signal, isRepeatable: true };
  try {
    for await (const part of calls.responses(rpc, promqlQueryToMessage(request), options)) {
      yield promqlPartFromMessage(part as QueryPromqlPartMessage);
    }
  } catch (error) {
    throw signal?.aborted === true ? queryInterruptedError() : error;
  }
}

/**
 * Starts a StreamSeries call. `opened` resolves with the resume token of the stream's start. If the
 * server is too old to send one, it resolves with the token of the request, or "".
 */
function callStream(calls: RpcClient, { token = "", ...query }: SeriesBackendStreamRequest) {
  const stream = calls.read("DataService", "StreamSeries", { query: queryToMessage(query), token });
  const parts: AsyncIterator<object> = stream[Symbol.asyncIterator]();
  // Start reading now, so that an error before the caller's first read is not lost.
  const early = [parts.next()];
  early[0]?.catch(() => {});
  const opened = once(stream, "metadata").then(([metadata]) => {
    return String((metadata as Metadata).get(initialResumeTokenHeader)[0] ?? token);
  });
  opened.catch(() => {});
  return { opened, cancel: () => stream.cancel(), next: () => early.pop() ?? parts.next() };
}

/**
 * Opens a stream of points. If retries are enabled, it resumes from its last token after a lost
 * connection.
 */
async function openStream(
  calls: RpcClient,
  request: SeriesBackendStreamRequest,
): Promise<AsyncIterableIterator<SeriesBackendStreamItem, undefined>> {
  const first = callStream(calls, request);
  let token = await first.opened.catch((failure: unknown) => {
    throw grpcErrorToCronosError(failure);
  });
  const retries = calls.retries();
  const open = () => {
    const call = callStream(calls, { ...request, token });
    call.opened.then(
      () => retries.reset(),
      () => undefined,
    );
    return call;
  };
  const decode = (part: object): SeriesBackendStreamItem => {
    const item = streamItemFromMessage(part as StreamSeriesPartMessage);
    token = item.token;
    return item;
  };
  return createResumableStream({ retries, open, decode, canResume: () => token !== "" }, first);
}
