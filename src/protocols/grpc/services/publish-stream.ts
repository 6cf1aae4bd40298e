/**
 * Serves PublishStream, on which a client pipelines batches and gets their receipts in order. If a
 * batch fails for any reason, its receipt has success = false and the stream continues.
 *
 * Receipts of events that became durable together are sent in one message: with one event per
 * request, a message per receipt would cost more than the publish.
 */
import type { Metadata, ServerDuplexStream } from "@grpc/grpc-js";
import { toCronosError } from "../../../base/errors.ts";
import type { EncodedEventsApi } from "../../../engine/events/encoded-events.ts";
import {
  encodeBatchFailure,
  encodeBatchResponse,
  encodeReceipts,
} from "../messages/encode-response.ts";
import { enforceRequestLimits } from "./call-limits.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { respondInOrder } from "./ordered-responses.ts";
import { readRequestId } from "../messages/read-request.ts";

/**
 * The limits per stream: large enough to fill group commits, small enough for hundreds of streams.
 */
const inFlight = { requestsMax: 1024, bytesMax: 16 * 1024 * 1024 };

/** Serves EventService.PublishStream. */
export function publishStreamHandler(
  events: Pick<EncodedEventsApi, "publishBatchEncoded">,
  live: LongLivedCallRegistry,
): (call: ServerDuplexStream<Buffer, Buffer>) => void {
  return (call) =>
    respondInOrder(call, {
      ...inFlight,
      live,
      serve: (request) => publish(events, request, call.metadata),
      messages: (receipts) => [encodeReceipts(receipts)],
    });
}

async function publish(
  events: Pick<EncodedEventsApi, "publishBatchEncoded">,
  request: Buffer,
  metadata: Metadata,
): Promise<Buffer> {
  let requestId = 0;
  try {
    requestId = readRequestId(request);
    enforceRequestLimits(metadata, request);
    return encodeBatchResponse(await events.publishBatchEncoded(request), requestId);
  } catch (thrown) {
    return encodeBatchFailure(toCronosError(thrown), requestId);
  }
}
