/**
 * Encodes resume ids, with which a private subscription continues where an earlier one stopped. An
 * id records how far the fired log of each partition was sent. The server keeps no state for it, so
 * it stays valid across restarts. It ends in a keyed hash that only this database can compute.
 *
 *   0   4   0xffffffff, which is no topic's id, so that this cannot be used as a delivery id
 *   4   4   topic id
 *   8   6   minimum offset for all partitions: events with lower offsets are skipped
 *   14  2   first partition
 *   16  2   number of partitions
 *   18  1   w, the width in bytes of each following number, and two flags
 *           0x40: each partition has its own minimum offset, listed after the sequence numbers
 *           0x80: the partitions have the same keys as the first, one for each priority
 *   19  w   per partition: the sequence number after the last sent event
 *   …   w   per partition, with flag 0x40: the minimum offset
 *   …   8   SipHash of the preceding bytes, with the database's key
 *
 * Numbers are little-endian, and the id is encoded as base64url. A partition that was added later,
 * for a new priority, is resumed from its beginning.
 */
import { SIP_HASH_BYTES, writeSipHash } from "../../../base/sip-hash.ts";

/** The position up to which a partition's events were sent to a subscriber. */
export interface PartitionResumePosition {
  /** The sequence number after the last event that was sent. */
  readonly sequence: number;
  /** The lowest offset to deliver. Events with lower offsets are skipped. */
  readonly offsetMin: number;
}

export interface ResumePosition {
  readonly topicId: number;
  readonly firstPartition: number;
  /**
   * If true, `partitions` lists the partitions that hold the same event keys as `firstPartition`,
   * one per priority, instead of consecutively numbered partitions.
   */
  readonly isOfKeys: boolean;
  /** The position in each partition, ordered by partition number. */
  readonly partitions: readonly PartitionResumePosition[];
}

const NO_TOPIC = 0xffffffff;
const SEQUENCES_AT = 19;
const NUMBER_BYTES_MAX = 6;
const WIDTH_BITS = 0x3f;
const HAS_OFFSETS = 0x40;
const IS_OF_KEYS = 0x80;

export function encodeResumeId(key: Buffer, resumePosition: ResumePosition): string {
  const { partitions } = resumePosition;
  const sequences = partitions.map(({ sequence }) => sequence);
  const offsets = partitions.map(({ offsetMin }) => offsetMin);
  const offsetMin = offsets[0] ?? 0;
  const hasOffsets = offsets.some((other) => other !== offsetMin);
  const numbers = hasOffsets ? [...sequences, ...offsets] : sequences;
  const width = bytesOf(numbers.reduce((most, number) => Math.max(most, number), 0));
  const end = SEQUENCES_AT + width * numbers.length;
  const bytes = Buffer.allocUnsafe(end + SIP_HASH_BYTES);
  bytes.writeUInt32LE(NO_TOPIC, 0);
  bytes.writeUInt32LE(resumePosition.topicId, 4);
  bytes.writeUIntLE(hasOffsets ? 0 : offsetMin, 8, 6);
  bytes.writeUInt16LE(resumePosition.firstPartition, 14);
  bytes.writeUInt16LE(partitions.length, 16);
  const flags = (hasOffsets ? HAS_OFFSETS : 0) | (resumePosition.isOfKeys ? IS_OF_KEYS : 0);
  bytes.writeUInt8(width | flags, 18);
  for (const [k, number] of numbers.entries()) {
    bytes.writeUIntLE(number, SEQUENCES_AT + k * width, width);
  }
  writeSipHash(key, bytes, { start: 0, end, into: end });
  return bytes.toString("base64url");
}

/** Decodes a resume id. Returns undefined unless it was signed with `key`. */
export function decodeResumeId(key: Buffer, id: string): ResumePosition | undefined {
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

/** Returns the number of bytes needed to encode the value. */
function bytesOf(value: number): number {
  let bytes = 1;
  while (bytes < NUMBER_BYTES_MAX && value >= 2 ** (8 * bytes)) bytes++;
  return bytes;
}

/**
 * Merges the resume ids from two shards that each hold some of a topic's partitions, taking each
 * partition's later position.
 */
export function mergeResumeIds(key: Buffer, first: string, second: string): string {
  const one = decodeResumeId(key, first);
  const other = decodeResumeId(key, second);
  if (one === undefined || other === undefined) return second;
  const partitions = other.partitions.map(({ sequence, offsetMin }, at) => ({
    sequence: Math.max(sequence, one.partitions[at]?.sequence ?? 0),
    offsetMin: Math.max(offsetMin, one.partitions[at]?.offsetMin ?? 0),
  }));
  return encodeResumeId(key, { ...other, partitions });
}
