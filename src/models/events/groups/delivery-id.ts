/**
 * Ids of deliveries. A client that has one can acknowledge, over any connection and after a restart
 * of the server, too: the id says which event it is about, and ends in a hash that only this
 * database can make. So ids cannot be guessed, or changed into that of another event.
 *
 *   0   4   topic id
 *   4   4   group id
 *   8   2   moves of the group, modulo 65536: a seek voids what was handed out before
 *   10  2   partition
 *   12  6   sequence in the fired log; the largest number there is: a retry
 *   18  6   offset
 *   24  2   attempt, 65535 at most
 *   26  2   serial number: two hand-outs of an event have different ids
 *   28  8   SipHash of all that, with the key of the database
 *
 * Little-endian, as base64url. A delivery of several events has no such place, and is known only
 * to the process that made it. Its id has the topic id, 6 bytes that were drawn, the partition of
 * one of its events, 4 more drawn bytes, and the hash.
 */
import { SIP_HASH_BYTES, writeSipHash } from "../../../base/sip-hash.ts";

const PLACE_BYTES = 28;
const ID_BYTES = PLACE_BYTES + SIP_HASH_BYTES;
export const DRAWN_BYTES = 12;
const DRAWN_END = 4 + DRAWN_BYTES;
export const NO_SEQUENCE = 0xffffffffffff;
/** Higher attempts are reported as this one. */
export const ATTEMPT_MAX = 0xffff;

/** The contents of the id of a delivery of one event. */
export interface DeliveryPlace {
  readonly topicId: number;
  readonly groupId: number;
  readonly moves: number;
  readonly partition: number;
  /** NO_SEQUENCE for a retry. */
  readonly sequence: number;
  readonly offset: number;
  readonly attempt: number;
  readonly serial: number;
}

export type DeliveryOrigin = Pick<DeliveryPlace, "topicId" | "partition">;

/** Used by one call at a time. */
const bytes = Buffer.alloc(ID_BYTES);

export function encodeDeliveryId(key: Buffer, place: DeliveryPlace): string {
  bytes.writeUInt32LE(place.topicId, 0);
  bytes.writeUInt32LE(place.groupId, 4);
  bytes.writeUInt16LE(place.moves & 0xffff, 8);
  bytes.writeUInt16LE(place.partition, 10);
  bytes.writeUIntLE(place.sequence, 12, 6);
  bytes.writeUIntLE(place.offset, 18, 6);
  bytes.writeUInt16LE(Math.min(place.attempt, ATTEMPT_MAX), 24);
  bytes.writeUInt16LE(place.serial & 0xffff, 26);
  writeSipHash(key, bytes, { start: 0, end: PLACE_BYTES, into: PLACE_BYTES });
  return bytes.toString("base64url");
}

/** The place that the id was made for; undefined unless it was made with this key. */
export function decodeDeliveryId(key: Buffer, id: string): DeliveryPlace | undefined {
  const given = signedBytes(key, id, PLACE_BYTES);
  if (given === undefined) return undefined;
  return {
    topicId: given.readUInt32LE(0),
    groupId: given.readUInt32LE(4),
    moves: given.readUInt16LE(8),
    partition: given.readUInt16LE(10),
    sequence: given.readUIntLE(12, 6),
    offset: given.readUIntLE(18, 6),
    attempt: given.readUInt16LE(24),
    serial: given.readUInt16LE(26),
  };
}

export function encodeBatchId(key: Buffer, of: DeliveryOrigin, drawn: Uint8Array): string {
  bytes.writeUInt32LE(of.topicId, 0);
  bytes.set(drawn, 4);
  bytes.writeUInt16LE(of.partition, 10);
  writeSipHash(key, bytes, { start: 0, end: DRAWN_END, into: DRAWN_END });
  return bytes.toString("base64url", 0, DRAWN_END + SIP_HASH_BYTES);
}

/** Of an id of either kind; undefined unless it was made with this key. */
export function topicIdOf(key: Buffer, id: string): number | undefined {
  return (signedBytes(key, id, PLACE_BYTES) ?? signedBytes(key, id, DRAWN_END))?.readUInt32LE(0);
}

/** What an id of either kind says, to find its shard. Only that can tell whether it is real. */
export function claimedOrigin(id: string): DeliveryOrigin | undefined {
  if (typeof id !== "string" || bytes.write(id.slice(0, 16), "base64url") !== 12) return undefined;
  return { topicId: bytes.readUInt32LE(0), partition: bytes.readUInt16LE(10) };
}

/** `end`: where the hash begins. */
function signedBytes(key: Buffer, id: string, end: number): Buffer | undefined {
  const length = end + SIP_HASH_BYTES;
  if (id.length !== Math.ceil((length * 4) / 3)) return undefined;
  const given = Buffer.from(id, "base64url");
  if (given.length !== length || given.toString("base64url") !== id) return undefined;
  given.copy(bytes, 0, 0, end);
  writeSipHash(key, bytes, { start: 0, end, into: end });
  return given.compare(bytes, 0, length) === 0 ? given : undefined;
}
