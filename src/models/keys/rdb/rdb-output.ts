/** Writes the lengths, strings and listpacks of Redis' RDB format, without compression. */
import { keyToBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { dumpTooLargeError } from "./rdb-input.ts";

const BYTES_MAX = 128 * 1024 * 1024;

export type ListpackItem = Uint8Array | number | bigint;

export class RdbOutput {
  #buffer = Buffer.allocUnsafe(256);
  #size = 0;

  get written(): Buffer {
    return this.#buffer.subarray(0, this.#size);
  }

  /** Appends `count` bytes, which the caller must fill before the next write. Throws TOO_LARGE. */
  reserve(count: number): Buffer {
    const end = this.#size + count;
    if (end > BYTES_MAX) throw dumpTooLargeError(BYTES_MAX);
    if (end > this.#buffer.length) {
      this.#buffer = Buffer.concat([this.written], Math.min(2 * end, BYTES_MAX));
    }
    return this.#buffer.subarray(this.#size, (this.#size = end));
  }

  raw(bytes: Uint8Array | readonly number[] | Key): this {
    this.reserve(bytes.length).set(typeof bytes === "string" ? keyToBytes(bytes) : bytes);
    return this;
  }

  length(value: number | bigint): this {
    const small = Number(value);
    if (value < 0 || value >= 2 ** 32) {
      this.raw([0x81])
        .reserve(8)
        .writeBigUInt64BE(BigInt.asUintN(64, BigInt(value)));
    } else if (small >= 2 ** 14) this.raw([0x80]).reserve(4).writeUInt32BE(small);
    else this.raw(small < 64 ? [small] : [0x40 | (small >> 8), small]);
    return this;
  }

  text(bytes: Uint8Array | Key): this {
    return this.length(bytes.length).raw(bytes);
  }
}

/** Encodes items as a listpack. packed-lists.ts describes the format. */
export function encodeListpack(items: readonly ListpackItem[]): Buffer {
  const out = new RdbOutput();
  out.reserve(6).writeUInt16LE(Math.min(items.length, 0xffff), 4);
  for (const item of items) {
    const start = out.written.length;
    if (typeof item === "object") {
      if (item.length < 64) out.raw([0x80 | item.length]);
      else out.raw([0xf0]).reserve(4).writeUInt32LE(item.length);
      out.raw(item);
    } else if (item >= 0 && item < 128) out.raw([Number(item)]);
    else
      out
        .raw([0xf4])
        .reserve(8)
        .writeBigInt64LE(BigInt.asIntN(64, BigInt(item)));
    out.raw(backLength(out.written.length - start));
  }
  const { written } = out.raw([0xff]);
  written.writeUInt32LE(written.length);
  return written;
}

function backLength(size: number): number[] {
  if (size < 128) return [size];
  let length = 2;
  while (size >= 128 ** length - 1) length++;
  return Array.from({ length }, (_, at) => {
    return ((size >> (7 * (length - 1 - at))) & 0x7f) | (at === 0 ? 0 : 0x80);
  });
}
