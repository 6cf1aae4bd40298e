/**
 * Reads and writes the numbers and binary strings (one character per byte) in rows of the series
 * index. Numbers go up to 2^32 - 1 and use LEB128: seven bits per byte, lowest bits first.
 */

import type { Key } from "../../../base/key.ts";
import { writeVarint } from "../../../base/protobuf.ts";
import type { Transaction } from "../../../shard/transaction.ts";

const FIRST_BYTES = 1024;
/** The maximum encoded size of a number. */
export const LEB128_BYTES_MAX = 5;
/** Up to this length, copying in a loop is faster than a native call. */
const LOOP_BYTES_MAX = 40;

/** A growable buffer that is reused for each row value. */
export class IndexByteWriter {
  bytes = Buffer.allocUnsafe(FIRST_BYTES);
  at = 0;

  reserve(count: number): void {
    if (this.at + count <= this.bytes.length) return;
    const grown = Buffer.allocUnsafe(Math.max(this.bytes.length * 2, this.at + count));
    this.bytes.copy(grown, 0, 0, this.at);
    this.bytes = grown;
  }

  leb(value: number): void {
    this.reserve(LEB128_BYTES_MAX);
    this.at = writeVarint(this.bytes, this.at, value);
  }

  /** Writes the bytes of a binary string without a length prefix. */
  binary(text: string): void {
    const { length } = text;
    this.reserve(length);
    const { bytes, at } = this;
    if (length > LOOP_BYTES_MAX) bytes.write(text, at, length, "latin1");
    else for (let i = 0; i < length; i++) bytes[at + i] = text.charCodeAt(i);
    this.at = at + length;
  }

  /** Appends a range of bytes from another buffer. */
  raw(from: Uint8Array, start: number, end: number): void {
    const length = end - start;
    this.reserve(length);
    const { bytes, at } = this;
    if (length > LOOP_BYTES_MAX) bytes.set(from.subarray(start, end), at);
    else for (let i = 0; i < length; i++) bytes[at + i] = from[start + i] as number;
    this.at = at + length;
  }

  /** Returns a view of the written bytes, which is valid until the writer is reset and reused. */
  written(): Buffer {
    return this.bytes.subarray(0, this.at);
  }
}

/** Reads a row value sequentially. */
export class IndexByteReader {
  readonly bytes: Buffer;
  at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.at = at;
  }

  get isDone(): boolean {
    return this.at >= this.bytes.length;
  }

  leb(): number {
    const { bytes } = this;
    let byte = bytes[this.at++] as number;
    let value = byte & 0x7f;
    for (let factor = 0x80; byte >= 0x80; factor *= 0x80) {
      byte = bytes[this.at++] as number;
      value += (byte & 0x7f) * factor;
    }
    return value;
  }

  binary(length: number): string {
    const start = this.at;
    this.at = start + length;
    return this.bytes.toString("latin1", start, this.at);
  }
}

const isBigEndian = new Uint8Array(Uint16Array.of(1).buffer)[0] === 0;

/** Stores a row whose value is an array of little-endian 32-bit numbers. */
export function putUint32Array(tx: Transaction, key: Key, words: Uint32Array): void {
  const bytes = tx.reserve(key, words.byteLength);
  bytes.set(new Uint8Array(words.buffer, words.byteOffset, words.byteLength));
  if (isBigEndian) bytes.swap32();
}

/** Returns a copy of the numbers that putUint32Array() stored. */
export function readUint32Array(bytes: Uint8Array): Uint32Array {
  const words = new Uint32Array(bytes.length / 4);
  const copy = Buffer.from(words.buffer);
  copy.set(bytes);
  if (isBigEndian) copy.swap32();
  return words;
}
