/**
 * Encodes and verifies delivery ids. An id identifies its event, so a client can acknowledge over
 * any connection, even after a restart of the server. The id ends in a keyed hash that only this
 * database can compute, so it cannot be guessed or changed into the id of another event.
 *
 *   0   4   topic id
 *   4   4   group id
 *   8   2   number of seeks of the group, modulo 65536; a seek invalidates earlier ids
 *   10  2   partition
 *   12  6   sequence number in the fired log; for a retry 2^47 + its row stamp, or NO_SEQUENCE in
 *           the ids of release 0.2.0 and earlier
 *   18  6   offset
 *   24  2   attempt, 65535 at most
 *   26  2   serial number, so that two deliveries of an event have different ids
 *   28  8   SipHash of the preceding bytes, with the database's key
 *
 * Numbers are little-endian, and the id is encoded as base64url. A delivery of several events has
 * no single location, and is known only to the process that made it. Its id consists of the topic
 * id, 6 random bytes, the partition of one of its events, 4 more random bytes, and the hash.
 */
import { SIP_HASH_BYTES, writeSipHash } from "../../../base/sip-hash.ts";

const FIELDS_BYTES = 28;
const ID_BYTES = FIELDS_BYTES + SIP_HASH_BYTES;
export const BATCH_ID_RANDOM_BYTES = 12;
const BATCH_FIELDS_BYTES = 4 + BATCH_ID_RANDOM_BYTES;
export const NO_SEQUENCE = 0xffffffffffff;
const ROW_STAMP_FLAG = 2 ** 47;
/** Row stamps are less than this. */
export const ROW_STAMP_END = 2 ** 46;
/** The highest attempt number that fits in a delivery id. Higher attempts are capped. */
export const DELIVERY_ID_ATTEMPT_MAX = 0xffff;

/** The fields encoded in the id of a single-event delivery. */
export interface DeliveryIdFields {
  readonly topicId: number;
  readonly groupId: number;
  readonly moves: number;
  readonly partition: number;
  /**
   * The event's sequence number in the partition's log of due events (the fired log), or
   * NO_SEQUENCE for a retry.
   */
  readonly sequence: number;
  /**
   * Identifies the row from which a retry was delivered. Postponing writes a new row for the same
   * attempt, so the attempt number cannot show whether this delivery has an outcome.
   */
  readonly rowStamp?: number | undefined;
  readonly offset: number;
  readonly attempt: number;
  readonly serial: number;
}

export type DeliveryTopicPartition = Pick<DeliveryIdFields, "topicId" | "partition">;

/** A scratch buffer shared by the synchronous functions of this file. */
const bytes = Buffer.alloc(ID_BYTES);

export function encodeDeliveryId(key: Buffer, idFields: DeliveryIdFields): string {
  bytes.writeUInt32LE(idFields.topicId, 0);
  bytes.writeUInt32LE(idFields.groupId, 4);
  bytes.writeUInt16LE(idFields.moves & 0xffff, 8);
  bytes.writeUInt16LE(idFields.partition, 10);
  const { sequence, rowStamp } = idFields;
  bytes.writeUIntLE(rowStamp === undefined ? sequence : ROW_STAMP_FLAG + rowStamp, 12, 6);
  bytes.writeUIntLE(idFields.offset, 18, 6);
  bytes.writeUInt16LE(Math.min(idFields.attempt, DELIVERY_ID_ATTEMPT_MAX), 24);
  bytes.writeUInt16LE(idFields.serial & 0xffff, 26);
  writeSipHash(key, bytes, { start: 0, end: FIELDS_BYTES, into: FIELDS_BYTES });
  return bytes.toString("base64url");
}

/** Decodes the id of a single-event delivery. Returns undefined unless it was signed with `key`. */
export function decodeDeliveryId(key: Buffer, id: string): DeliveryIdFields | undefined {
  const given = signedBytes(key, id, FIELDS_BYTES);
  if (given === undefined) return undefined;
  const sequence = given.readUIntLE(12, 6);
  const isStamp = sequence >= ROW_STAMP_FLAG && sequence !== NO_SEQUENCE;
  return {
    topicId: given.readUInt32LE(0),
    groupId: given.readUInt32LE(4),
    moves: given.readUInt16LE(8),
    partition: given.readUInt16LE(10),
    ...(isStamp ? { sequence: NO_SEQUENCE, rowStamp: sequence - ROW_STAMP_FLAG } : { sequence }),
    offset: given.readUIntLE(18, 6),
    attempt: given.readUInt16LE(24),
    serial: given.readUInt16LE(26),
  };
}

export function encodeBatchDeliveryId(
  key: Buffer,
  of: DeliveryTopicPartition,
  drawn: Uint8Array,
): string {
  bytes.writeUInt32LE(of.topicId, 0);
  bytes.set(drawn, 4);
  bytes.writeUInt16LE(of.partition, 10);
  writeSipHash(key, bytes, { start: 0, end: BATCH_FIELDS_BYTES, into: BATCH_FIELDS_BYTES });
  return bytes.toString("base64url", 0, BATCH_FIELDS_BYTES + SIP_HASH_BYTES);
}

/** Returns the topic id in a single-event or batch id, or undefined unless `key` signed it. */
export function topicIdOfDeliveryId(key: Buffer, id: string): number | undefined {
  return (
    signedBytes(key, id, FIELDS_BYTES) ?? signedBytes(key, id, BATCH_FIELDS_BYTES)
  )?.readUInt32LE(0);
}

/**
 * Reads the topic and partition from a delivery id without verifying it, in order to route a
 * request. Only the owning shard can verify the id.
 */
export function decodeUnverifiedTopicPartition(id: string): DeliveryTopicPartition | undefined {
  if (typeof id !== "string" || bytes.write(id.slice(0, 16), "base64url") !== 12) return undefined;
  return { topicId: bytes.readUInt32LE(0), partition: bytes.readUInt16LE(10) };
}

/** Returns the id's bytes if its signature, which starts at byte `end`, is valid. */
function signedBytes(key: Buffer, id: string, end: number): Buffer | undefined {
  const length = end + SIP_HASH_BYTES;
  if (id.length !== Math.ceil((length * 4) / 3)) return undefined;
  const given = Buffer.from(id, "base64url");
  if (given.length !== length || given.toString("base64url") !== id) return undefined;
  given.copy(bytes, 0, 0, end);
  writeSipHash(key, bytes, { start: 0, end, into: end });
  return given.compare(bytes, 0, length) === 0 ? given : undefined;
}
