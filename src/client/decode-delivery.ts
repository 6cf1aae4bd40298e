/**
 * A hand-written decoder for a Delivery with one event, which is a consumer's most frequent
 * message. The protobuf fields are:
 *
 *   1 event · 2 delivery_id · 3 attempt · 4 ack_timeout_ms · 7 resume_id · 8 last_attempt
 *   or 2 delivery_id · 6 revoked; or 7 resume_id
 */
import { ProtobufReader } from "../base/protobuf.ts";
import type { StoredEvent } from "../engine/events/events-api.ts";
import { decodeEvent } from "../models/events/messages/stored-event.ts";
import { BATCH_NUMBER } from "../models/events/messages/waiting-join.ts";

const eventTag = (1 << 3) | 2;
const deliveryIdTag = (2 << 3) | 2;
const attemptTag = 3 << 3;
const ackTimeoutTag = 4 << 3;
const revokedTag = (6 << 3) | 2;
const resumeIdTag = (7 << 3) | 2;
const lastAttemptTag = 8 << 3;
const createdTag = 6 << 3;
const offsetTag = 7 << 3;
const partitionTag = 8 << 3;
const batchNumberTag = BATCH_NUMBER << 3;

interface DeliveredEvent extends StoredEvent {
  /** See InProgressDelivery. */
  readonly batchNumber?: number;
}

export interface SingleEventDelivery {
  readonly event: DeliveredEvent;
  readonly deliveryId: string;
  readonly attempt: number;
  readonly ackTimeoutMs: number;
  readonly isLastAttempt?: true;
  /**
   * The position after this event, from which a subscription without a group can resume. Empty if
   * the subscription has a group.
   */
  readonly resumeId: string;
}

/** A notice that an earlier delivery was revoked. `revoked` is the reason. */
export interface RevokedDelivery {
  readonly event: undefined;
  readonly deliveryId: string;
  readonly revoked: string;
}

/**
 * The start position of a subscription without a group. If it is disconnected before its first
 * event, it resumes from here.
 */
export interface SubscriptionStart {
  readonly event: undefined;
  readonly deliveryId: "";
  readonly resumeId: string;
}

/** Decodes a message of a subscription. Returns undefined if the message has several events. */
export function decodeSingleDelivery(
  message: Buffer,
): SingleEventDelivery | RevokedDelivery | SubscriptionStart | undefined {
  const reader = new ProtobufReader(message);
  let event: Uint8Array | undefined;
  let deliveryId = "";
  let attempt = 0;
  let ackTimeoutMs = 0;
  let isLastAttempt = false;
  let revoked = "";
  let resumeId = "";
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === eventTag) event = reader.view();
    else if (tag === deliveryIdTag) deliveryId = reader.text();
    else if (tag === attemptTag) attempt = reader.varint();
    else if (tag === ackTimeoutTag) ackTimeoutMs = reader.varint();
    else if (tag === lastAttemptTag) isLastAttempt = reader.bool();
    else if (tag === revokedTag) revoked = reader.text();
    else if (tag === resumeIdTag) resumeId = reader.text();
    else reader.skip(tag);
  }
  if (event !== undefined) {
    const delivery = { event: decodeDelivered(event), deliveryId, attempt, ackTimeoutMs, resumeId };
    return isLastAttempt ? { ...delivery, isLastAttempt } : delivery;
  }
  if (revoked !== "") return { event, deliveryId, revoked };
  return deliveryId === "" && resumeId !== "" ? { event, deliveryId, resumeId } : undefined;
}

/** Decodes an event, including the creation time, offset and partition that the server appended. */
function decodeDelivered(bytes: Uint8Array): DeliveredEvent {
  const reader = new ProtobufReader(bytes);
  let createdAt = 0;
  let offset = 0;
  let partition = 0;
  let batchNumber: number | undefined;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === createdTag) createdAt = reader.varint();
    else if (tag === offsetTag) offset = reader.varint();
    else if (tag === partitionTag) partition = reader.varint();
    else if (tag === batchNumberTag) batchNumber = reader.varint();
    else reader.skip(tag);
  }
  const event = decodeEvent({ bytes, createdAt, offset, partition });
  return batchNumber === undefined ? event : { ...event, batchNumber };
}
