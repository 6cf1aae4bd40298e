/**
 * Encodes and decodes the single-file backup format. See docs/design/formats/backup.md for details.
 *
 *   backup = head, block*       the last block is `end`; nothing follows it
 *   head     0   8  "CRNSBKUP"
 *            8   4  format version: 1, or 2 with several shards
 *            12  4  crc32 of the bytes from 0 to 12
 *   block    0   4  crc32 of the bytes from 4 to the end, seeded with the previous block's crc32
 *            4   4  length of the content
 *            8   4  kind
 *            12  n  content
 *
 * Integers are little-endian. The checksums are chained, so a missing or reordered block is
 * detected.
 *
 * Throughout this folder, chunks and block contents are borrowed: they are valid only until the
 * next one is requested. Allocating buffers at this rate makes V8 collect the whole heap many times
 * a second, which stalls all requests and costs more CPU time than the backup itself.
 */
import { crc32 } from "node:zlib";
import { CronosError } from "../../base/errors.ts";
import { epoch } from "../../base/ids.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";

/** The usual size of a block's content. It is a multiple of every LMDB page size. */
export const backupBlockBytes = 256 * 1024;
const contentBytesMax = 1024 * 1024;
const magic = Buffer.from("CRNSBKUP", "latin1");
const formatVersions = { one: 1, shards: 2 } as const;
export type BackupLayout = keyof typeof formatVersions;
const headBytes = 16;
const blockHeadBytes = 12;
const positionBytes = 32;

const kinds = { file: 1, log: 2, bytes: 3, end: 4, failed: 5, shard: 6, "shard end": 7 } as const;

export type BackupBlock =
  /** Starts a store file. `path` is relative to the data directory. */
  | { readonly kind: "file"; readonly path: string }
  /**
   * Starts the log, which begins after the record `before`. The store contains nothing newer than
   * record `needed`, so replaying up to that record makes it consistent.
   */
  | { readonly kind: "log"; readonly before: LogPosition; readonly needed: number }
  /** Carries the next bytes of the current file or of the log's records. */
  | { readonly kind: "bytes"; readonly bytes: Uint8Array }
  /** Ends a backup or a shard. It contains everything written up to `time` (Unix ms). */
  | { readonly kind: "end" | "shard end"; readonly last: LogPosition; readonly time: number }
  /**
   * Assigns the following blocks to this shard. Blocks before the first such marker belong to shard
   * 0.
   */
  | { readonly kind: "shard"; readonly shard: number }
  /** The backup could not be finished. */
  | { readonly kind: "failed"; readonly reason: string };

export class BlockEncoder {
  #chain = 0;

  head(of: BackupLayout = "one"): Buffer {
    const bytes = Buffer.alloc(headBytes);
    magic.copy(bytes);
    bytes.writeUInt32LE(formatVersions[of], 8);
    this.#chain = crc32(bytes.subarray(0, 12));
    bytes.writeUInt32LE(this.#chain, 12);
    return bytes;
  }

  /** Returns the block's header and content, which must be written in that order. */
  encode(block: BackupBlock): readonly [Buffer, Uint8Array] {
    const content = contentOf(block);
    const head = Buffer.allocUnsafe(blockHeadBytes);
    head.writeUInt32LE(content.length, 4);
    head.writeUInt32LE(kinds[block.kind], 8);
    const crc = crc32(head.subarray(4), this.#chain);
    // Skip crc32() for empty content: zlib resets the checksum if a buffer has a null pointer.
    this.#chain = content.length === 0 ? crc : crc32(content, crc);
    head.writeUInt32LE(this.#chain, 0);
    return [head, content];
  }
}

/**
 * Decodes and verifies the blocks of a backup. Throws INVALID_ARGUMENT if the input is not a
 * backup, and CORRUPTION if it is damaged or truncated. `name` is used in error messages.
 */
export async function* decodeBlocks(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<BackupBlock, void> {
  const source = new ByteQueue(chunks);
  let chain = checkedHead(await source.take(headBytes), name);
  for (;;) {
    const { offset } = source;
    const damaged = (problem: string): CronosError => {
      const text = `Backup ${name} is damaged at offset ${offset}: ${problem}`;
      return new CronosError("CORRUPTION", text, { details: { file: name, offset } });
    };
    const head = Buffer.from(await source.take(blockHeadBytes));
    if (head.length < blockHeadBytes) throw truncatedError(name, source.offset);
    const length = head.readUInt32LE(4);
    if (length > contentBytesMax) throw damaged(`a block cannot have ${length} bytes`);
    const content = await source.take(length);
    if (content.length < length) throw truncatedError(name, source.offset);
    chain = crc32(head.subarray(4), chain);
    if (length > 0) chain = crc32(content, chain);
    if (chain !== head.readUInt32LE(0)) throw damaged("a checksum is wrong");
    const block = decodeContent(head.readUInt32LE(8), content);
    if (block === undefined) throw damaged("this version does not know the block");
    if (block.kind === "failed") {
      const text = `Backup ${name} was not finished: ${block.reason}`;
      throw new CronosError("UNAVAILABLE", text, { details: { file: name } });
    }
    if (block.kind === "end" && (await source.take(1)).length > 0) {
      throw damaged("there is data after its end");
    }
    yield block;
    if (block.kind === "end") return;
  }
}

function checkedHead(head: Buffer, name: string): number {
  if (head.length > 0 && head.length < headBytes && magic.equals(head.subarray(0, magic.length))) {
    throw truncatedError(name, head.length);
  }
  if (head.length < headBytes || !magic.equals(head.subarray(0, magic.length))) {
    const state = head.length === 0 ? "it is empty" : "its header is wrong";
    throw new CronosError("INVALID_ARGUMENT", `${name} is not a backup of CronosDB: ${state}`);
  }
  const chain = crc32(head.subarray(0, 12));
  if (chain !== head.readUInt32LE(12)) {
    const text = `Backup ${name} is damaged at offset 0: a checksum is wrong`;
    throw new CronosError("CORRUPTION", text);
  }
  const version = head.readUInt32LE(8);
  if (version === formatVersions.one || version === formatVersions.shards) return chain;
  const expected = `this version of CronosDB reads up to ${formatVersions.shards}`;
  throw new CronosError("INVALID_ARGUMENT", `Backup ${name} has format ${version}: ${expected}`);
}

function truncatedError(name: string, offset: number): CronosError {
  const text = `Backup ${name} is incomplete: it is truncated after ${offset} bytes`;
  return new CronosError("CORRUPTION", text, { details: { file: name, offset } });
}

function contentOf(block: BackupBlock): Uint8Array {
  switch (block.kind) {
    case "file":
      return Buffer.from(block.path);
    case "log":
      return encodePosition(block.before, block.needed);
    case "bytes":
      return block.bytes;
    case "shard":
      return Uint8Array.of(block.shard);
    case "shard end":
    case "end":
      return encodePosition(block.last, block.time);
    case "failed":
      return Buffer.from(block.reason).subarray(0, contentBytesMax);
  }
}

/** Decodes a block's content. Returns undefined if the kind is unknown or the length is wrong. */
function decodeContent(kind: number, content: Buffer): BackupBlock | undefined {
  switch (kind) {
    case kinds.file:
      return { kind: "file", path: content.toString() };
    case kinds.log:
      if (content.length !== positionBytes) return undefined;
      return { kind: "log", before: decodePosition(content), needed: trailingNumber(content) };
    case kinds.bytes:
      return { kind: "bytes", bytes: content };
    case kinds.shard:
      return content.length === 1 ? { kind: "shard", shard: content.readUInt8() } : undefined;
    case kinds["shard end"]:
    case kinds.end: {
      if (content.length !== positionBytes) return undefined;
      const about = { last: decodePosition(content), time: trailingNumber(content) };
      return { kind: kind === kinds.end ? "end" : "shard end", ...about };
    }
    case kinds.failed:
      return { kind: "failed", reason: content.toString() };
    default:
      return undefined;
  }
}

/**
 * Layout by offset: 0 index u64, 8 time u64, 16 epoch u32, 20 record crc32 u32, 24 the block's
 * `needed` or `time` u64.
 */
function encodePosition(position: LogPosition, trailer: number): Buffer {
  const bytes = Buffer.alloc(positionBytes);
  bytes.writeBigUInt64LE(BigInt(position.index), 0);
  bytes.writeBigUInt64LE(BigInt(position.time), 8);
  bytes.writeUInt32LE(position.epoch, 16);
  bytes.writeUInt32LE(position.chain, 20);
  bytes.writeBigUInt64LE(BigInt(trailer), 24);
  return bytes;
}

function decodePosition(bytes: Buffer): LogPosition {
  return {
    index: Number(bytes.readBigUInt64LE(0)),
    time: Number(bytes.readBigUInt64LE(8)),
    epoch: epoch(bytes.readUInt32LE(16)),
    chain: bytes.readUInt32LE(20),
  };
}

function trailingNumber(bytes: Buffer): number {
  return Number(bytes.readBigUInt64LE(24));
}

/** Reads exact byte counts from a stream of arbitrarily sized chunks. */
class ByteQueue {
  /** The stream offset of the next byte. */
  offset = 0;
  readonly #chunks: AsyncIterator<Uint8Array>;
  #held: Buffer = Buffer.alloc(0);
  readonly #joined = Buffer.allocUnsafeSlow(contentBytesMax);

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /**
   * Returns the next `count` bytes, or fewer at the end of the stream. They are valid until the
   * next call, and are copied only if they span chunks.
   */
  async take(count: number): Promise<Buffer> {
    let length = 0;
    while (length < count) {
      if (this.#held.length === 0) {
        const next = await this.#chunks.next();
        if (next.done === true) break;
        const { buffer, byteOffset, byteLength } = next.value;
        this.#held = Buffer.from(buffer, byteOffset, byteLength);
      }
      const part = this.#held.subarray(0, count - length);
      this.#held = this.#held.subarray(part.length);
      this.offset += part.length;
      if (part.length === count) return part;
      length += part.copy(this.#joined, length);
    }
    return this.#joined.subarray(0, length);
  }
}
