/**
 * One log record: the unit that is checksummed, written, replicated and replayed. Little-endian:
 *
 *   0   4  crc32 of every byte from 4 to the end of the body (CRC-32/ISO-HDLC, zlib's)
 *   4   4  body length in bytes
 *   8   8  index: position in the log, dense, starts at 1
 *   16  8  time: shard time at which it was sealed, Unix ms
 *   24  4  epoch: leadership number
 *   28  4  chain: the crc32 field of the record before; 0 in record 1
 *   32  n  body: the encoded mutations (mutation-codec.ts)
 *
 * The chain makes each checksum depend on everything before it: a record that was changed together
 * with its checksum, or that comes from a forked log, does not fit its successor.
 *
 * Invariant: decodeRecord(header ++ body) gives back what was encoded, or a reason, never a guess.
 * Not here: files (segments/), streams (jetstream/).
 */
import { crc32 } from "node:zlib";
import { assert } from "../base/assert.ts";
import { epoch, logIndex } from "../base/ids.ts";
import { combineChecksums } from "./combine-checksums.ts";
import type { LogRecordToAppend, LogRecord } from "./log.ts";

export const recordHeaderBytes = 32;

/** A verified record with its checksums and encoded size. */
export interface DecodedRecord {
  readonly kind: "record";
  readonly record: LogRecord;
  /** The record's crc32, which the next record stores in its `chain` field. */
  readonly crc: number;
  readonly chain: number;
  /** The size of the header and body in bytes. */
  readonly byteLength: number;
}

export type RecordDecodeResult =
  | DecodedRecord
  /** The input ends before the record does. Decoding needs at least `bytesNeeded` bytes. */
  | { readonly kind: "short"; readonly bytesNeeded: number }
  /** Nothing was written here: the header is all zeros. */
  | { readonly kind: "blank" }
  /** The bytes are not a record. */
  | { readonly kind: "bad"; readonly problem: string };

/** The header of a record as it is written in front of the record's chunks. */
export interface EncodedRecordHeader {
  readonly bytes: Buffer;
  /** The record's crc32, which the next record stores in its `chain` field. */
  readonly crc: number;
}

/** Returns the total size of the chunks. */
export function chunksByteLength(chunks: readonly Uint8Array[]): number {
  let length = 0;
  for (const chunk of chunks) length += chunk.length;
  return length;
}

/** Creates the header of `record`; `chain` is the crc of the record before (0 for record 1). */
export function encodeRecordHeader(record: LogRecordToAppend, chain: number): EncodedRecordHeader {
  const bytes = Buffer.allocUnsafe(recordHeaderBytes);
  bytes.writeUInt32LE(chunksByteLength(record.chunks), 4);
  writeU64(bytes, record.index, 8);
  writeU64(bytes, record.time, 16);
  bytes.writeUInt32LE(record.epoch, 24);
  bytes.writeUInt32LE(chain, 28);
  let crc = crc32(bytes.subarray(4));
  let at = 0;
  for (const chunk of record.chunks) {
    const known = record.checksums?.[at++];
    if (known !== undefined) crc = combineChecksums(crc, { crc: known, byteLength: chunk.length });
    // Skip empty chunks: if one has a null data pointer, zlib returns 0 instead of `crc`.
    else if (chunk.length > 0) crc = crc32(chunk, crc);
  }
  bytes.writeUInt32LE(crc, 0);
  return { bytes, crc };
}

/**
 * Reads the record at `offset` of `bytes` and verifies its checksum. The body is a view of `bytes`.
 * Whether index and chain follow the record before is for the caller to check
 * (describeRecordChainMismatch).
 */
export function decodeRecord(
  bytes: Buffer,
  offset: number,
  bodyBytesMax: number,
): RecordDecodeResult {
  const available = bytes.length - offset;
  if (available < recordHeaderBytes) return { kind: "short", bytesNeeded: recordHeaderBytes };
  if (isAllZeros(bytes, offset, offset + recordHeaderBytes)) return { kind: "blank" };
  const bodyLength = bytes.readUInt32LE(offset + 4);
  if (bodyLength > bodyBytesMax) {
    return { kind: "bad", problem: `body length ${bodyLength} is over ${bodyBytesMax}` };
  }
  const byteLength = recordHeaderBytes + bodyLength;
  if (available < byteLength) return { kind: "short", bytesNeeded: byteLength };
  const crc = bytes.readUInt32LE(offset);
  const actual = crc32(bytes.subarray(offset + 4, offset + byteLength));
  if (crc !== actual) {
    return { kind: "bad", problem: `checksum is ${hex(actual)}, the record says ${hex(crc)}` };
  }
  return checkedRecord(bytes, offset, { crc, byteLength });
}

/**
 * Returns the encoded header and body without copying. They are adjacent in the buffer that was
 * decoded.
 */
export function encodedBytesOfRecord({ record, byteLength }: DecodedRecord): Buffer {
  const { buffer, byteOffset } = record.body;
  return Buffer.from(buffer, byteOffset - recordHeaderBytes, byteLength);
}

/** Returns the reason why a record cannot follow `previous`, or undefined if it can. */
export function describeRecordChainMismatch(
  decoded: DecodedRecord,
  previous: { readonly index: number; readonly crc: number },
): string | undefined {
  const { record, chain } = decoded;
  if (record.index !== previous.index + 1) {
    return `index is ${record.index}, after record ${previous.index}`;
  }
  if (chain !== previous.crc) {
    const follows = `record ${record.index} follows ${hex(chain)}`;
    return `${follows}, but record ${previous.index} is ${hex(previous.crc)}`;
  }
  return undefined;
}

/** Returns whether the bytes from `start` to `end` are all zero. */
export function isAllZeros(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] !== 0) return false;
  return true;
}

function checkedRecord(
  bytes: Buffer,
  offset: number,
  sizes: { crc: number; byteLength: number },
): RecordDecodeResult {
  const index = readU64(bytes, offset + 8);
  const time = readU64(bytes, offset + 16);
  if (index === 0 || !Number.isSafeInteger(index) || !Number.isSafeInteger(time)) {
    return { kind: "bad", problem: `index ${index} or time ${time} is out of range` };
  }
  return {
    kind: "record",
    record: {
      index: logIndex(index),
      time,
      epoch: epoch(bytes.readUInt32LE(offset + 24)),
      body: bytes.subarray(offset + recordHeaderBytes, offset + sizes.byteLength),
    },
    crc: sizes.crc,
    chain: bytes.readUInt32LE(offset + 28),
    byteLength: sizes.byteLength,
  };
}

export function writeU64(bytes: Buffer, value: number, at: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, () => `Cannot write ${value} as u64`);
  bytes.writeUInt32LE(value % 2 ** 32, at);
  bytes.writeUInt32LE(Math.floor(value / 2 ** 32), at + 4);
}

export function readU64(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at + 4) * 2 ** 32 + bytes.readUInt32LE(at);
}

function hex(crc: number): string {
  return crc.toString(16).padStart(8, "0");
}
