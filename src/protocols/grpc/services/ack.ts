/**
 * Serves the Ack stream, on which any connection can ack or nack deliveries by id. If a delivery is
 * unknown, already answered or timed out, the response has success = false and the stream
 * continues.
 */
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { CronosError, toCronosError } from "../../../base/errors.ts";
import { checkDelay } from "../../../engine/events/check-delay.ts";
import type {
  EncodedEventsApi,
  EncodedDeliveryOutcome,
} from "../../../engine/events/encoded-events.ts";
import { ackOutcome } from "../../../engine/events/nack-options.ts";
import {
  encodeAckFailure,
  encodeAckResponse,
  encodeExtendLeaseResponse,
} from "../messages/encode-response.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { respondInOrder } from "./ordered-responses.ts";
import { readAckRequest } from "../messages/read-request.ts";
import type { ParsedAckRequest } from "../messages/read-request.ts";
import type { StreamPacer } from "./stream-pacer.ts";

type AckEvents = Pick<EncodedEventsApi, "settleEncoded" | "extendEncoded">;

/**
 * The limits per stream. Acknowledgements are small, so their main cost is the wait for the disk.
 */
const inFlight = { requestsMax: 4096, bytesMax: 1024 * 1024 };

/** Serves EventService.Ack. */
export function ackHandler(
  events: AckEvents,
  live: LongLivedCallRegistry,
  pacer: StreamPacer,
): (call: ServerDuplexStream<Buffer, Buffer>) => void {
  return (call) =>
    respondInOrder(call, {
      ...inFlight,
      live,
      pacer,
      serve: (request) => settle(events, request),
      messages: (answers) => answers,
    });
}

async function settle(events: AckEvents, request: Buffer): Promise<Buffer> {
  try {
    const parts = readAckRequest(request);
    const { deliveryId, extendMs } = parts;
    if (extendMs === undefined) {
      return encodeAckResponse(await events.settleEncoded(deliveryId, outcomeOf(parts)));
    }
    const ms = extendMs === 0 ? undefined : extendMs;
    return encodeExtendLeaseResponse(await events.extendEncoded(deliveryId, ms));
  } catch (thrown) {
    return encodeAckFailure(toCronosError(thrown));
  }
}

function outcomeOf(parts: ParsedAckRequest): EncodedDeliveryOutcome {
  const { success, error, stack, delayMs, isPostponed, postponesKey } = parts;
  if (success) return ackOutcome(parts);
  const failed = { ok: false, error, ...(stack === "" ? {} : { stack }) } as const;
  if (parts.isFinal) return { ...failed, isFinal: true };
  if (delayMs !== undefined) {
    checkDelay("delay_ms", delayMs);
    if (postponesKey) return { ...failed, delayMs, isPostponed: true, postponesKey };
    return { ...failed, delayMs, isPostponed };
  }
  if (postponesKey) throw new CronosError("INVALID_ARGUMENT", "postpone_key needs delay_ms");
  if (!isPostponed) return failed;
  throw new CronosError("INVALID_ARGUMENT", "postpone needs delay_ms");
}
