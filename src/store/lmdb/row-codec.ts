/**
 * Encodes and verifies the rows that are stored in LMDB:
 *
 *   key     the key's bytes, 1 to keyBytesMax
 *   value   0      n   the value
 *           n      4   zlib's crc32 of the value followed by the key, little-endian
 *
 * The checksum covers the key, so a scan detects a key that was corrupted on disk.
 *
 * lmdb-js uses a RowCodec as its encoder. It reads a value into a buffer that the next read
 * overwrites, and passes that buffer to decode(), which only remembers it. take() then verifies and
 * copies the value, and no other read may happen in between. A read therefore makes one small copy,
 * whereas the library's binary encoding allocates an ArrayBuffer for every key and value.
 */
import { allocateBuffer } from "../../base/allocate.ts";
import { must } from "../../base/assert.ts";
import { decodeLatin1 } from "../../base/buffer-view.ts";
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { StorageDamage, DamagedRowDescriber } from "../storage-damage.ts";
import { rowChecksum } from "./row-checksum.ts";

/** The size of the checksum that follows each stored value. */
export const rowChecksumBytes = 4;

/** Up to this length, a JavaScript loop is faster than a native call. */
const loopBytesMax = 32;
/**
 * Views of lmdb-js's read buffer are reused for values up to this length. For longer values, the
 * checksum costs far more than creating a new view.
 */
const viewBytesMax = 2048;

function writeLatin1(text: string, target: Buffer, start: number): void {
  const { length } = text;
  if (length > loopBytesMax) {
    target.write(text, start, length, "latin1");
    return;
  }
  for (let i = 0; i < length; i++) target[start + i] = text.charCodeAt(i);
}

/** The key encoder for lmdb-js. A RangeError makes the library retry with a larger buffer. */
export const latin1KeyEncoder = {
  writeKey(key: Key, target: Buffer, start: number): number {
    const end = start + key.length;
    if (end > target.length) throw new RangeError("Key does not fit into the buffer");
    writeLatin1(key, target, start);
    return end;
  },
  readKey(source: Buffer, start: number, end: number): Key {
    return decodeLatin1(source, start, end);
  },
};

export class RowCodec {
  readonly #file: string;
  readonly #nameDamage: DamagedRowDescriber | undefined;
  #isNaming = false;
  #read: Uint8Array | undefined = undefined;
  /** Cached views of the start of lmdb-js's read buffer, by length. */
  readonly #views = new Map<number, Buffer>();
  #viewed: Uint8Array | undefined = undefined;

  /** `file` is the path to show in error messages. */
  constructor(file: string, nameDamage?: DamagedRowDescriber) {
    this.#file = file;
    this.#nameDamage = nameDamage;
  }

  /**
   * Returns the value followed by its checksum. If `into` is given, it must have exactly that size.
   */
  store(key: Key, value: Uint8Array, into?: Buffer): Buffer {
    const { length } = value;
    const stored = into ?? allocateBuffer(length + rowChecksumBytes);
    stored.set(value);
    stored.writeUInt32LE(rowChecksum(key, value), length);
    return stored;
  }

  /** Called by lmdb-js. The value was already encoded by store(). */
  encode(stored: Buffer): Buffer {
    return stored;
  }

  /** Called by lmdb-js. Remembers the bytes that were just read and returns their length. */
  decode(bytes: Uint8Array): number {
    this.#read = bytes;
    return bytes.length;
  }

  /** Checks the value that was read last, of `size` stored bytes, and returns a copy of it. */
  take(key: Key, size: number): Buffer {
    const value = this.takeIfIntact(key, size);
    if (value === undefined) throw this.corruption(key);
    return value;
  }

  /** Works like take(), but returns undefined if the checksum is wrong. */
  takeIfIntact(key: Key, size: number): Buffer | undefined {
    const borrowed = this.borrowIfIntact(key, size);
    if (borrowed === undefined) return undefined;
    const value = allocateBuffer(borrowed.length);
    value.set(borrowed);
    return value;
  }

  /** Works like takeIfIntact(), but does not copy. The result is valid until the next read. */
  borrowIfIntact(key: Key, size: number): Buffer | undefined {
    const length = size - rowChecksumBytes;
    if (length < 0) return undefined;
    const read = must(this.#read);
    if (read !== this.#viewed) {
      this.#viewed = read;
      this.#views.clear();
    }
    let value = this.#views.get(length);
    if (value === undefined) {
      value = Buffer.from(read.buffer, read.byteOffset, length);
      if (length <= viewBytesMax) this.#views.set(length, value);
    }
    return rowChecksum(key, value) === checksumAt(read, length) ? value : undefined;
  }

  /** Returns a copy of the last value read, including its checksum, without verifying it. */
  takeStored(size: number): Buffer {
    const stored = Buffer.allocUnsafe(size);
    copyBytes(must(this.#read), stored, size);
    return stored;
  }

  corruption(key: Key): CronosError {
    const keyHex = Buffer.from(key, "latin1").toString("hex");
    const file = this.#file;
    const problem = "its checksum does not match";
    const name = this.#nameOf({ file, key, problem }) ?? `the row ${keyHex}`;
    return new CronosError("CORRUPTION", `Cannot read ${name} in ${file}: ${problem}`, {
      details: { file, keyHex },
    });
  }

  #nameOf(damage: StorageDamage): string | undefined {
    // Prevent recursion: finding a readable name for a damaged row reads other rows, which may be
    // damaged too.
    if (this.#isNaming) return undefined;
    this.#isNaming = true;
    try {
      return this.#nameDamage?.(damage);
    } finally {
      this.#isNaming = false;
    }
  }
}

function checksumAt(bytes: Uint8Array, at: number): number {
  const low = byteAt(bytes, at) | (byteAt(bytes, at + 1) << 8);
  return (low | (byteAt(bytes, at + 2) << 16) | (byteAt(bytes, at + 3) << 24)) >>> 0;
}

function byteAt(bytes: Uint8Array, at: number): number {
  return bytes[at] as number;
}

/**
 * Copies the first `length` bytes. slice() cannot be used, because lmdb-js overrides the length of
 * its buffers.
 */
function copyBytes(from: Uint8Array, to: Buffer, length: number): void {
  if (length > loopBytesMax) {
    to.set(new Uint8Array(from.buffer, from.byteOffset, length), 0);
    return;
  }
  for (let i = 0; i < length; i++) to[i] = from[i] as number;
}
