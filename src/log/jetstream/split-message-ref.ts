/**
 * Encodes the reference that stands in for a record too large for one message. Little-endian:
 *
 *   0   4  crc32 of every byte from 4 on
 *   4   4  "CDP1"; a record has the length of its body here, which is always smaller
 *   8   8  for each part, in order: its sequence in the stream of parts
 */
import { crc32 } from "node:zlib";
import type { StreamMessage } from "./shard-stream.ts";

const MAGIC = 0x31504443;
const HEADER_BYTES = 8;
const SEQUENCE_BYTES = 8;

export function encodeSplitMessageRef(sequences: readonly number[]): Buffer {
  const bytes = Buffer.alloc(HEADER_BYTES + sequences.length * SEQUENCE_BYTES);
  bytes.writeUInt32LE(MAGIC, 4);
  for (const [at, sequence] of sequences.entries()) {
    bytes.writeBigUInt64LE(BigInt(sequence), HEADER_BYTES + at * SEQUENCE_BYTES);
  }
  bytes.writeUInt32LE(crc32(bytes.subarray(4)), 0);
  return bytes;
}

/**
 * Returns whether a message is a valid reference to the pieces of an oversized record. A corrupt
 * reference gives false, and fails later when it is decoded as a record.
 */
export function isSplitMessageRef({ data }: Pick<StreamMessage, "data">): boolean {
  if (data.length <= HEADER_BYTES || data.readUInt32LE(4) !== MAGIC) return false;
  return data.length % SEQUENCE_BYTES === 0 && data.readUInt32LE(0) === crc32(data.subarray(4));
}

/**
 * Returns the stream sequences of the pieces of an oversized record. The caller must check
 * isSplitMessageRef() first.
 */
export function decodeSplitMessageRef(bytes: Buffer): number[] {
  const sequences: number[] = [];
  for (let at = HEADER_BYTES; at < bytes.length; at += SEQUENCE_BYTES) {
    sequences.push(Number(bytes.readBigUInt64LE(at)));
  }
  return sequences;
}
