/**
 * Time series over gRPC, for db.series(). Results are read only as fast as the loop consumes them,
 * so the server waits; leaving a loop cancels the call.
 */
import { once } from "node:events";
import type { ClientReadableStream } from "@grpc/grpc-js";
import { interrupted } from "../engine/series/results/query-registry.ts";
import type { QueryEvent } from "../engine/series/results/query-result.ts";
import type {
  SeriesSource,
  SourceItem,
  SourceStream,
} from "../engine/series/statements/series-api.ts";
import type { SourceQuery } from "../engine/series/statements/series-api.ts";
import { errorOfFailure } from "../protocols/grpc/messages/grpc-status.ts";
import { eventOf, itemOf, queryMessage } from "../protocols/grpc/messages/series-messages.ts";
import type {
  QuerySeriesPartMessage,
  StreamSeriesPartMessage,
  WriteSeriesResponse,
} from "../protocols/grpc/messages/series-types.ts";
import type { RemoteCalls } from "./remote-calls.ts";

export function remoteSeries(calls: RemoteCalls): SeriesSource {
  return {
    write: async (given) => {
      const request = await given;
      const answer = await calls.call<WriteSeriesResponse>("DataService", "WriteSeries", request);
      return { ...answer, message: answer.message === "" ? undefined : answer.message };
    },
    query: (request, signal) => runQuery(calls, request, signal),
    stream: (request) => openStream(calls, request),
  };
}

/** Statements with one of these words may write. */
const writing = /\b(?:into|create|alter|drop|delete|grant|revoke|set|kill)\b/i;

async function* runQuery(
  calls: RemoteCalls,
  request: SourceQuery,
  signal: AbortSignal | undefined,
): AsyncGenerator<QueryEvent, void, undefined> {
  const rpc = { service: "DataService", name: "QuerySeries" } as const;
  const options = { signal, isRepeatable: !writing.test(request.text) };
  try {
    for await (const part of calls.answers(rpc, queryMessage(request), options)) {
      yield eventOf(part as QuerySeriesPartMessage);
    }
  } catch (error) {
    throw signal?.aborted === true ? interrupted() : error;
  }
}

async function openStream(
  calls: RemoteCalls,
  { token = "", ...query }: SourceStream,
): Promise<AsyncIterableIterator<SourceItem, undefined>> {
  const request = { query: queryMessage(query), token };
  const stream = calls.read("DataService", "StreamSeries", request);
  const parts: AsyncIterator<object> = stream[Symbol.asyncIterator]();
  // Listens from now on, so that an error between two reads is not lost.
  const first = parts.next();
  first.catch(() => {});
  try {
    await once(stream, "metadata");
  } catch (failure) {
    throw errorOfFailure(failure);
  }
  return itemsOf(stream, parts, first);
}

function itemsOf(
  stream: ClientReadableStream<object>,
  parts: AsyncIterator<object>,
  first: Promise<IteratorResult<object>>,
): AsyncIterableIterator<SourceItem, undefined> {
  let next: Promise<IteratorResult<object>> | undefined = first;
  let hasLeft = false;
  const iterator: AsyncIterableIterator<SourceItem, undefined> = {
    next: async () => {
      const asked = next ?? parts.next();
      next = undefined;
      try {
        const { done, value } = await asked;
        if (done === true || hasLeft) return { done: true, value: undefined };
        return { done: false, value: itemOf(value as StreamSeriesPartMessage) };
      } catch (failure) {
        if (hasLeft) return { done: true, value: undefined };
        throw errorOfFailure(failure);
      }
    },
    return: async () => {
      hasLeft = true;
      stream.cancel();
      return { done: true, value: undefined };
    },
    [Symbol.asyncIterator]: () => iterator,
  };
  return iterator;
}
