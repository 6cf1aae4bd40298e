/**
 * Serves Publish, PublishBatch and PublishEach. Events stay encoded from the socket to the store.
 */
import type { handleUnaryCall } from "@grpc/grpc-js";
import type { CronosError } from "../../../base/errors.ts";
import type { EncodedEventsApi } from "../../../engine/events/encoded-events.ts";
import {
  encodeBatchFailure,
  encodeBatchResponse,
  encodePublishEachResponse,
  encodePublishFailure,
  encodePublishResponse,
} from "../messages/encode-response.ts";
import { rethrowUnlessRequestError, toGrpcStatus } from "../messages/grpc-status.ts";
import { readPublishRequest } from "../messages/read-request.ts";

type RawHandler = handleUnaryCall<Buffer, Buffer>;

/** Serves EventService.Publish. */
export function publishHandler(events: Pick<EncodedEventsApi, "publishEncoded">): RawHandler {
  return rawUnary((request) => {
    const { event, ...options } = readPublishRequest(request);
    return events.publishEncoded(event, options).then(encodePublishResponse);
  }, encodePublishFailure);
}

/** Serves EventService.PublishBatch. */
export function publishBatchHandler(
  events: Pick<EncodedEventsApi, "publishBatchEncoded">,
): RawHandler {
  return rawUnary(
    async (request) => encodeBatchResponse(await events.publishBatchEncoded(request)),
    (error) => encodeBatchFailure(error),
  );
}

/** Serves EventService.PublishEach. An error that concerns all events is the call's status. */
export function publishEachHandler(
  events: Pick<EncodedEventsApi, "publishBatchEncoded">,
): RawHandler {
  const serve = async (request: Buffer): Promise<Buffer> => {
    return encodePublishEachResponse(
      await events.publishBatchEncoded(request, { withReceipts: true }),
    );
  };
  return ({ request }, callback) => {
    serve(request).then(
      (response) => callback(null, response),
      (thrown: unknown) => callback(toGrpcStatus(thrown)),
    );
  };
}

/**
 * Creates a unary handler on raw bytes. `encodeFailure` builds the response to an invalid request.
 */
function rawUnary(
  serve: (request: Buffer) => Promise<Buffer>,
  encodeFailure: (error: CronosError) => Buffer,
): RawHandler {
  return (call, callback) => {
    const fail = (thrown: unknown): void => {
      try {
        callback(null, encodeFailure(rethrowUnlessRequestError(thrown)));
      } catch (notTheRequest) {
        callback(toGrpcStatus(notTheRequest));
      }
    };
    let answer: Promise<Buffer>;
    try {
      answer = serve(call.request);
    } catch (thrown) {
      fail(thrown);
      return;
    }
    answer.then((response) => callback(null, response), fail);
  };
}
