/**
 * Encodes fences. A fence is the message with which a writer takes over a shard's stream.
 * Little-endian:
 *
 *   0   4  crc32 of every byte from 4 on
 *   4   4  "CDF1"
 *   8   8  sequence: the position of this fence in the stream
 *   16  8  previous: sequence of the previous fence; 0 in the first one
 *   24  8  next index: index of the first record written under this fence
 *   32  8  head sequence: sequence of record (next index - 1); 0 when the stream has no records yet
 *   40  4  head crc: that record's crc; 0 when there is none
 *   44  4  epoch: leadership number of the writer
 *   48  16 writer: random id, by which a writer recognizes its own fence
 *
 * If a log was migrated from files, its first fence continues that log: it has the next index, and
 * the crc of a record that is not in the stream.
 *
 * A fence and the sequences after it, `SEQUENCES_PER_FENCE` in all, are void: readers never treat
 * their messages as records. The writer fills them with empty messages before it appends.
 *
 *   ... record 41, record 42 | fence, void × 15 | record 43, record 44 ...
 *                              F                  F + 16
 *
 * The gap is needed because a writer has up to 16 appends in flight, each conditional only on the
 * preceding sequence. If another writer's fence takes the sequence of the first append, the second
 * append's condition still holds, so a deposed writer could add a record with a hole before it. A
 * writer sends a message only after confirming the one 16 sequences earlier, so every message in
 * flight when a fence lands targets one of the void sequences.
 */
import { crc32 } from "node:zlib";
import { epoch, logIndex } from "../../base/ids.ts";
import type { Epoch, LogIndex } from "../../base/ids.ts";

/**
 * The number of stream positions that a writer's takeover message (fence) reserves and that readers
 * skip, including its own. It is also the limit on messages in flight, so that a deposed writer's
 * appends can land only in those positions. It is part of the format: all writers must use the same
 * number.
 */
export const SEQUENCES_PER_FENCE = 16;
export const WRITER_ID_BYTES = 16;
export const FENCE_MESSAGE_BYTES = 64;
const magic = 0x31464443;

export interface WriterFence {
  readonly sequence: number;
  readonly previous: number;
  readonly nextIndex: LogIndex;
  readonly headSequence: number;
  readonly headCrc: number;
  readonly epoch: Epoch;
  readonly writer: Uint8Array;
}

export function encodeFence(fence: WriterFence): Buffer {
  const bytes = Buffer.alloc(FENCE_MESSAGE_BYTES);
  bytes.writeUInt32LE(magic, 4);
  bytes.writeBigUInt64LE(BigInt(fence.sequence), 8);
  bytes.writeBigUInt64LE(BigInt(fence.previous), 16);
  bytes.writeBigUInt64LE(BigInt(fence.nextIndex), 24);
  bytes.writeBigUInt64LE(BigInt(fence.headSequence), 32);
  bytes.writeUInt32LE(fence.headCrc, 40);
  bytes.writeUInt32LE(fence.epoch, 44);
  bytes.set(fence.writer.subarray(0, WRITER_ID_BYTES), 48);
  bytes.writeUInt32LE(crc32(bytes.subarray(4)), 0);
  return bytes;
}

/** Decodes a fence. Returns undefined if the bytes are not a fence or fail the checksum. */
export function decodeFence(bytes: Buffer): WriterFence | undefined {
  if (bytes.length !== FENCE_MESSAGE_BYTES || bytes.readUInt32LE(4) !== magic) return undefined;
  if (bytes.readUInt32LE(0) !== crc32(bytes.subarray(4))) return undefined;
  return {
    sequence: Number(bytes.readBigUInt64LE(8)),
    previous: Number(bytes.readBigUInt64LE(16)),
    nextIndex: logIndex(Number(bytes.readBigUInt64LE(24))),
    headSequence: Number(bytes.readBigUInt64LE(32)),
    headCrc: bytes.readUInt32LE(40),
    epoch: epoch(bytes.readUInt32LE(44)),
    writer: bytes.subarray(48, 48 + WRITER_ID_BYTES),
  };
}
