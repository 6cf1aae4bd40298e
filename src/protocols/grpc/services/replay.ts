/** Serves Replay, which streams stored events no faster than the client reads them. */
import type { ServerWritableStream } from "@grpc/grpc-js";
import type { EncodedEvent, EncodedEventsApi } from "../../../engine/events/encoded-events.ts";
import type { ReplayOptions } from "../../../engine/events/events-api.ts";
import { whenSet } from "../messages/convert-messages.ts";
import type { LiveCalls } from "./live-calls.ts";
import type { ReplayRequest } from "../messages/messages.ts";
import { serveParts } from "./serve-parts.ts";

type ReplayCall = ServerWritableStream<ReplayRequest, EncodedEvent>;

/** Serves EventService.Replay. */
export function replayHandler(
  events: Pick<EncodedEventsApi, "replayEncoded">,
  live: LiveCalls,
): (call: ReplayCall) => void {
  return (call) =>
    serveParts(call, live, (stop) => ({
      // Open the replay inside the send loop, so that an invalid request becomes the call's status.
      [Symbol.asyncIterator]() {
        const replay = events.replayEncoded(replayOptions(call.request))[Symbol.asyncIterator]();
        // In a paced replay the next event may be hours away, but the client can cancel at any
        // time.
        stop.addEventListener("abort", () => void replay.return?.());
        return replay;
      },
    }));
}

/** Converts a ReplayRequest to the engine's options. */
export function replayOptions(request: ReplayRequest): ReplayOptions {
  const partition = request.partition_id ?? -1;
  return {
    topic: request.topic,
    ...(partition === -1 ? {} : { partition }),
    ...whenSet("from", request.start_ts),
    ...whenSet("to", request.end_ts),
    ...whenSet("startOffset", request.start_offset),
    ...whenSet("count", request.count),
    ...whenSet("speed", request.speed),
  };
}
