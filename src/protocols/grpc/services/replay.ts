/** Serves Replay, which streams stored events no faster than the client reads them. */
import type { ServerWritableStream } from "@grpc/grpc-js";
import type { EncodedEvent, EncodedEventsApi } from "../../../engine/events/encoded-events.ts";
import type { ReplayOptions } from "../../../engine/events/events-api.ts";
import { fieldIfSet } from "../messages/convert-messages.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import type { ReplayRequest } from "../messages/messages.ts";
import { streamResponses } from "./stream-responses.ts";

type ReplayCall = ServerWritableStream<ReplayRequest, EncodedEvent>;

/** Serves EventService.Replay. */
export function replayHandler(
  events: Pick<EncodedEventsApi, "replayEncoded">,
  live: LongLivedCallRegistry,
): (call: ReplayCall) => void {
  return (call) =>
    streamResponses(call, live, (stop) => ({
      // Open the replay inside the send loop, so that an invalid request becomes the call's status.
      [Symbol.asyncIterator]() {
        const replay = events
          .replayEncoded(replayOptionsFromRequest(call.request))
          [Symbol.asyncIterator]();
        // End the iterator as soon as the client cancels: in a paced replay the next event may be
        // hours away.
        stop.addEventListener("abort", () => void replay.return?.());
        return replay;
      },
    }));
}

/** Converts a ReplayRequest to the engine's options. */
export function replayOptionsFromRequest(request: ReplayRequest): ReplayOptions {
  const partition = request.partition_id ?? -1;
  return {
    topic: request.topic,
    ...(partition === -1 ? {} : { partition }),
    ...fieldIfSet("from", request.start_ts),
    ...fieldIfSet("to", request.end_ts),
    ...fieldIfSet("startOffset", request.start_offset),
    ...fieldIfSet("count", request.count),
    ...fieldIfSet("speed", request.speed),
  };
}
