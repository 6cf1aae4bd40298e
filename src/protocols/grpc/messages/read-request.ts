/** Hand-written parsers for the requests of the most frequent rpcs. Events are left encoded. */
import { ProtobufReader } from "../../../base/protobuf.ts";
import type { PublishOptions } from "../../../engine/events/publish-api.ts";
import {
  decodePublishOptions,
  PUBLISH_OPTION_FIELD_NUMBER_MAX,
} from "../../../engine/events/publish-options.ts";

const publishEventTag = (1 << 3) | 2;
const publishRequestIdTag = 3 << 3;
const publishDelayTag = 5 << 3;
const ackDeliveryIdTag = (2 << 3) | 2;
const ackSuccessTag = 3 << 3;
const ackErrorTag = (4 << 3) | 2;
const ackDelayTag = 6 << 3;
const ackPostponeTag = 7 << 3;
const ackExtendTag = 8 << 3;
const ackStackTag = (9 << 3) | 2;
const ackResultTag = (10 << 3) | 2;
const ackFinalTag = 11 << 3;
const ackPostponeKeyTag = 12 << 3;

const noBytes = new Uint8Array(0);

export interface ParsedPublishRequest extends PublishOptions {
  /** The encoded Event message, which is empty if the request has none. */
  readonly event: Uint8Array;
  readonly delayMs: number | undefined;
}

/** Parses a PublishRequest. Repeated `event` fields are merged, as protobuf requires. */
export function readPublishRequest(bytes: Uint8Array): ParsedPublishRequest {
  const reader = new ProtobufReader(bytes);
  let event: Uint8Array = noBytes;
  let options: Map<number, number> | undefined;
  let delayMs: number | undefined;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === publishEventTag) {
      const view = reader.view();
      event = event.length === 0 ? view : Buffer.concat([event, view]);
    } else if (tag === publishDelayTag) delayMs = reader.varint();
    else if ((tag & 7) !== 0 || tag >>> 3 > PUBLISH_OPTION_FIELD_NUMBER_MAX) reader.skip(tag);
    else (options ??= new Map()).set(tag >>> 3, reader.varint());
  }
  return { event, delayMs, ...decodePublishOptions(options) };
}

/** Returns the request_id of a PublishStreamRequest, or 0 if it has none. */
export function readRequestId(bytes: Uint8Array): number {
  const reader = new ProtobufReader(bytes);
  let requestId = 0;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === publishRequestIdTag) requestId = reader.varint();
    else reader.skip(tag);
  }
  return requestId;
}

export interface ParsedAckRequest {
  readonly deliveryId: string;
  readonly success: boolean;
  readonly error: string;
  readonly stack: string;
  readonly delayMs: number | undefined;
  readonly isPostponed: boolean;
  readonly extendMs: number | undefined;
  readonly result: string | undefined;
  readonly isFinal: boolean;
  readonly postponesKey: boolean;
}

export function readAckRequest(bytes: Uint8Array): ParsedAckRequest {
  const reader = new ProtobufReader(bytes);
  let deliveryId = "";
  let success = false;
  let error = "";
  let stack = "";
  let delayMs: number | undefined;
  let isPostponed = false;
  let extendMs: number | undefined;
  let result: string | undefined;
  let isFinal = false;
  let postponesKey = false;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === ackDeliveryIdTag) deliveryId = reader.text();
    else if (tag === ackSuccessTag) success = reader.bool();
    else if (tag === ackErrorTag) error = reader.text();
    else if (tag === ackStackTag) stack = reader.text();
    else if (tag === ackDelayTag) delayMs = reader.varint();
    else if (tag === ackPostponeTag) isPostponed = reader.bool();
    else if (tag === ackExtendTag) extendMs = reader.varint();
    else if (tag === ackResultTag) result = reader.text();
    else if (tag === ackFinalTag) isFinal = reader.bool();
    else if (tag === ackPostponeKeyTag) postponesKey = reader.bool();
    else reader.skip(tag);
  }
  return {
    deliveryId,
    success,
    error,
    stack,
    delayMs,
    isPostponed,
    extendMs,
    result,
    isFinal,
    postponesKey,
  };
}
