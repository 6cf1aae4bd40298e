/**
 * Compresses and decompresses messages, with the compressors negotiated in hello. A zlib request
 * gets a zlib reply. Snappy is only decoded, because our Snappy encoder does not shrink its input.
 *
 *   OP_COMPRESSED   i32 opcode, i32 length of the original without its header, u8 compressor, data
 */
import { promisify } from "node:util";
import { deflate, inflate } from "node:zlib";
import { decompressSnappy } from "../../../base/snappy.ts";
import { int32At } from "../../../bson/read.ts";
import { MESSAGE_HEADER_BYTES } from "./message-reader.ts";
import { ProtocolError } from "./protocol-error.ts";

export const compressedOpcode = 2012;
const PREFIX_BYTES = 9;
/** Replies shorter than this are not compressed. */
const COMPRESSED_BYTES_MIN = 512;
const FAST = 1;

const inflated = promisify<Buffer, { maxOutputLength: number }, Buffer>(inflate);
const deflated = promisify<Buffer, { level: number }, Buffer>(deflate);

/** The ids of the compressors in OP_COMPRESSED. */
const compressors = { noop: 0, snappy: 1, zlib: 2 } as const;

/** Returns the client's compressors that the server supports, in the client's order. */
export function negotiateCompressors(names: readonly unknown[]): readonly string[] {
  return names.filter((name): name is string => name === "zlib" || name === "snappy");
}

/** Whether the answer to a compressed message should be compressed as well. */
export function shouldCompressReply(message: Buffer): boolean {
  return message[MESSAGE_HEADER_BYTES + PREFIX_BYTES - 1] === compressors.zlib;
}

/** Restores the original message from an OP_COMPRESSED message. Rejects with ProtocolError. */
export async function decompressMessage(message: Buffer, bytesMax: number): Promise<Buffer> {
  const dataAt = MESSAGE_HEADER_BYTES + PREFIX_BYTES;
  if (message.length < dataAt) throw new ProtocolError("Compressed message is truncated");
  const length = int32At(message, MESSAGE_HEADER_BYTES + 4);
  if (length < 0 || length + MESSAGE_HEADER_BYTES > bytesMax) {
    throw new ProtocolError(`Compressed message has the length ${length}: at most ${bytesMax}`);
  }
  const data = message.subarray(dataAt);
  const body = await original(message[dataAt - 1] as number, data, length);
  if (body.length !== length) {
    throw new ProtocolError(`Compressed message has ${body.length} bytes: expected ${length}`);
  }
  const header = Buffer.from(message.subarray(0, MESSAGE_HEADER_BYTES));
  header.writeInt32LE(MESSAGE_HEADER_BYTES + length, 0);
  message.copy(header, 12, MESSAGE_HEADER_BYTES, MESSAGE_HEADER_BYTES + 4);
  return Buffer.concat([header, body]);
}

async function original(compressor: number, data: Buffer, length: number): Promise<Buffer> {
  if (compressor === compressors.noop) return data;
  if (compressor === compressors.snappy) {
    const unpacked = decompressSnappy(data, length);
    if (unpacked === undefined) throw unreadable("Snappy", length);
    return unpacked;
  }
  if (compressor !== compressors.zlib) {
    const expected = "expected 0, 1 (Snappy) or 2 (zlib)";
    throw new ProtocolError(`Compressor ${compressor} is unknown: ${expected}`);
  }
  try {
    return await inflated(data, { maxOutputLength: Math.max(1, length) });
  } catch {
    throw unreadable("zlib", length);
  }
}

function unreadable(name: string, length: number): ProtocolError {
  return new ProtocolError(`Compressed message cannot be read as ${length} bytes of ${name}`);
}

/** Compresses a message with zlib, unless it is too short to benefit. */
export async function compressMessage(message: Buffer): Promise<Buffer> {
  if (message.length < COMPRESSED_BYTES_MIN) return message;
  const data = await deflated(message.subarray(MESSAGE_HEADER_BYTES), { level: FAST });
  const prefix = Buffer.from(message.subarray(0, MESSAGE_HEADER_BYTES + PREFIX_BYTES));
  prefix.writeInt32LE(prefix.length + data.length, 0);
  message.copy(prefix, MESSAGE_HEADER_BYTES, 12, MESSAGE_HEADER_BYTES);
  prefix.writeInt32LE(compressedOpcode, 12);
  prefix.writeInt32LE(message.length - MESSAGE_HEADER_BYTES, MESSAGE_HEADER_BYTES + 4);
  prefix[MESSAGE_HEADER_BYTES + 8] = compressors.zlib;
  return Buffer.concat([prefix, data]);
}
