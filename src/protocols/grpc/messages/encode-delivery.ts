/**
 * Builds Delivery and ReplayEvent messages from stored events, without decoding the events:
 *
 *   Delivery     2 delivery_id · 3 attempt · 4 ack_timeout_ms · then 1 event, or 5 batch per event
 *                8 last_attempt comes before the events, and only if it is true
 *                revoked:    2 delivery_id · 6 revoked
 *                at the end, or alone: 7 resume_id
 *   ReplayEvent  1 event · 2 replay_offset
 *
 * An event is its stored bytes, followed by 6 created_ts, 7 offset and 8 partition_id. Protobuf
 * uses the last value of a field, so these three override any values that the publisher set. For
 * that reason they are written even when they are 0.
 */
import { allocateBuffer } from "../../../base/allocate.ts";
import {
  encodeBytesField,
  varintSize,
  WIRE_TYPE_BYTES,
  WIRE_TYPE_VARINT,
  writeVarint,
} from "../../../base/protobuf.ts";
import type { EncodedDelivery, EncodedEvent } from "../../../engine/events/encoded-events.ts";

const eventTag = (1 << 3) | WIRE_TYPE_BYTES;
const replayOffsetTag = (2 << 3) | WIRE_TYPE_VARINT;
const deliveryIdTag = (2 << 3) | WIRE_TYPE_BYTES;
const attemptTag = (3 << 3) | WIRE_TYPE_VARINT;
const ackTimeoutTag = (4 << 3) | WIRE_TYPE_VARINT;
const batchTag = (5 << 3) | WIRE_TYPE_BYTES;
const lastAttemptTag = (8 << 3) | WIRE_TYPE_VARINT;
const createdTag = (6 << 3) | WIRE_TYPE_VARINT;
const offsetTag = (7 << 3) | WIRE_TYPE_VARINT;
const partitionTag = (8 << 3) | WIRE_TYPE_VARINT;

/** Reports that a delivery was revoked, and why. */
export interface DeliveryRevocation {
  readonly deliveryId: string;
  readonly revoked: string;
}

/** Encodes a Delivery message into a buffer of exactly its size. */
export function encodeDelivery(delivery: EncodedDelivery | DeliveryRevocation): Buffer {
  if ("revoked" in delivery) {
    return Buffer.concat([
      encodeBytesField(2, delivery.deliveryId),
      encodeBytesField(6, delivery.revoked),
    ]);
  }
  const { deliveryId, attempt, ackTimeoutMs, events } = delivery;
  const out = allocateBuffer(encodedDeliveryBytes(delivery));
  const idBytes = Buffer.byteLength(deliveryId);
  out[0] = deliveryIdTag;
  let at = writeVarint(out, 1, idBytes);
  at += out.write(deliveryId, at, idBytes, "utf8");
  out[at] = attemptTag;
  at = writeVarint(out, at + 1, attempt);
  out[at] = ackTimeoutTag;
  at = writeVarint(out, at + 1, ackTimeoutMs);
  if (delivery.isLastAttempt === true) {
    out[at++] = lastAttemptTag;
    out[at++] = 1;
  }
  const tag = events.length === 1 ? eventTag : batchTag;
  for (let i = 0; i < events.length; i++) {
    const event = events[i] as EncodedEvent;
    out[at] = tag;
    at = writeEvent(out, writeVarint(out, at + 1, deliveredSize(event)), event);
  }
  return out;
}

/**
 * Encodes the resume position of a subscription without a group. It is appended to a delivery or
 * sent alone.
 */
export function encodeResumeId(id: string): Buffer {
  return encodeBytesField(7, id);
}

/** The number of bytes that encodeDelivery returns. */
export function encodedDeliveryBytes(delivery: EncodedDelivery): number {
  const { deliveryId, attempt, ackTimeoutMs, events } = delivery;
  const idBytes = Buffer.byteLength(deliveryId);
  let size = 1 + varintSize(idBytes) + idBytes;
  size += 1 + varintSize(attempt) + 1 + varintSize(ackTimeoutMs);
  if (delivery.isLastAttempt === true) size += 2;
  for (let i = 0; i < events.length; i++) {
    const eventSize = deliveredSize(events[i] as EncodedEvent);
    size += 1 + varintSize(eventSize) + eventSize;
  }
  return size;
}

/** Encodes a ReplayEvent message into a buffer of exactly its size. */
export function encodeReplayEvent(event: EncodedEvent): Buffer {
  const eventSize = deliveredSize(event);
  const head = 1 + varintSize(eventSize);
  const out = Buffer.allocUnsafe(head + eventSize + 1 + varintSize(event.offset));
  out[0] = eventTag;
  const at = writeEvent(out, writeVarint(out, 1, eventSize), event);
  out[at] = replayOffsetTag;
  writeVarint(out, at + 1, event.offset);
  return out;
}

function deliveredSize(event: EncodedEvent): number {
  return (
    event.bytes.length +
    3 +
    varintSize(event.createdAt) +
    varintSize(event.offset) +
    varintSize(event.partition)
  );
}

function writeEvent(out: Buffer, start: number, event: EncodedEvent): number {
  out.set(event.bytes, start);
  let at = start + event.bytes.length;
  out[at] = createdTag;
  at = writeVarint(out, at + 1, event.createdAt);
  out[at] = offsetTag;
  at = writeVarint(out, at + 1, event.offset);
  out[at] = partitionTag;
  return writeVarint(out, at + 1, event.partition);
}
