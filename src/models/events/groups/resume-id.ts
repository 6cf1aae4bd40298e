/**
 * Ids with which a private subscription continues where an earlier one was: they say how far the
 * fired log of each partition had been sent. The server keeps nothing for it, so they are good over
 * restarts; and they end in a hash that only this database can make.
 *
 *   0   4   the largest number there is, which is no topic's id: none passes for a delivery's id
 *   4   4   topic id
 *   8   6   events of smaller offsets are left out, in all partitions
 *   14  2   first partition
 *   16  2   count of partitions
 *   18  1   w: bytes of each of the next; and two flags
 *           0x40: partitions leave out different offsets, which follow the sequences
 *           0x80: the partitions are those with the keys of the first one, one for each priority
 *   19  w   per partition: sequence behind the last event that was sent
 *   …   w   per partition, if they differ: events of smaller offsets are left out
 *   …   8   SipHash of all that, with the key of the database
 *
 * Little-endian, as base64url. Of partitions that the topic got later, for a new priority, nothing
 * was sent.
 */
import { SIP_HASH_BYTES, writeSipHash } from "../../../base/sip-hash.ts";

/** How far a partition was sent. */
export interface SentPlace {
  /** Behind the last event that was sent. */
  readonly sequence: number;
  /** Events of smaller offsets are left out. */
  readonly offsetMin: number;
}

export interface ResumePlace {
  readonly topicId: number;
  readonly firstPartition: number;
  /** The partitions are not neighbours: they have the same keys, and each another priority. */
  readonly isOfKeys: boolean;
  /** By their numbers. */
  readonly partitions: readonly SentPlace[];
}

const NO_TOPIC = 0xffffffff;
const SEQUENCES_AT = 19;
const NUMBER_BYTES_MAX = 6;
const WIDTH_BITS = 0x3f;
const HAS_OFFSETS = 0x40;
const IS_OF_KEYS = 0x80;

export function encodeResumeId(key: Buffer, place: ResumePlace): string {
  const { partitions } = place;
  const sequences = partitions.map(({ sequence }) => sequence);
  const offsets = partitions.map(({ offsetMin }) => offsetMin);
  const offsetMin = offsets[0] ?? 0;
  const hasOffsets = offsets.some((other) => other !== offsetMin);
  const numbers = hasOffsets ? [...sequences, ...offsets] : sequences;
  const width = bytesOf(numbers.reduce((most, number) => Math.max(most, number), 0));
  const end = SEQUENCES_AT + width * numbers.length;
  const bytes = Buffer.allocUnsafe(end + SIP_HASH_BYTES);
  bytes.writeUInt32LE(NO_TOPIC, 0);
  bytes.writeUInt32LE(place.topicId, 4);
  bytes.writeUIntLE(hasOffsets ? 0 : offsetMin, 8, 6);
  bytes.writeUInt16LE(place.firstPartition, 14);
  bytes.writeUInt16LE(partitions.length, 16);
  const flags = (hasOffsets ? HAS_OFFSETS : 0) | (place.isOfKeys ? IS_OF_KEYS : 0);
  bytes.writeUInt8(width | flags, 18);
  for (const [k, number] of numbers.entries()) {
    bytes.writeUIntLE(number, SEQUENCES_AT + k * width, width);
  }
  writeSipHash(key, bytes, { start: 0, end, into: end });
  return bytes.toString("base64url");
}

/** The place that the id was made for; undefined unless it was made with this key. */
export function decodeResumeId(key: Buffer, id: string): ResumePlace | undefined {
  const bytes = Buffer.from(id, "base64url");
  const end = bytes.length - SIP_HASH_BYTES;
  if (end < SEQUENCES_AT || bytes.toString("base64url") !== id) return undefined;
  const given = Buffer.from(bytes);
  writeSipHash(key, bytes, { start: 0, end, into: end });
  if (!bytes.equals(given) || bytes.readUInt32LE(0) !== NO_TOPIC) return undefined;
  const form = bytes.readUInt8(18);
  const width = form & WIDTH_BITS;
  const count = bytes.readUInt16LE(16);
  const numberAt = (k: number): number => bytes.readUIntLE(SEQUENCES_AT + k * width, width);
  const offsetMin = bytes.readUIntLE(8, 6);
  const hasOffsets = (form & HAS_OFFSETS) !== 0;
  return {
    topicId: bytes.readUInt32LE(4),
    firstPartition: bytes.readUInt16LE(14),
    isOfKeys: (form & IS_OF_KEYS) !== 0,
    partitions: Array.from({ length: count }, (_, k) => ({
      sequence: numberAt(k),
      offsetMin: hasOffsets ? numberAt(count + k) : offsetMin,
    })),
  };
}

/** Bytes that hold the number. */
function bytesOf(value: number): number {
  let bytes = 1;
  while (bytes < NUMBER_BYTES_MAX && value >= 2 ** (8 * bytes)) bytes++;
  return bytes;
}

/** Behind both: each is that of a shard with a part of the topic. */
export function joinResumeIds(key: Buffer, first: string, second: string): string {
  const one = decodeResumeId(key, first);
  const other = decodeResumeId(key, second);
  if (one === undefined || other === undefined) return second;
  const partitions = other.partitions.map(({ sequence, offsetMin }, at) => ({
    sequence: Math.max(sequence, one.partitions[at]?.sequence ?? 0),
    offsetMin: Math.max(offsetMin, one.partitions[at]?.offsetMin ?? 0),
  }));
  return encodeResumeId(key, { ...other, partitions });
}
