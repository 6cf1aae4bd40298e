/** Randomness of the operating system, drawn in blocks because one draw costs a system call. */
import { randomFillSync } from "node:crypto";
import type { Random } from "./random.ts";

const blockBytes = 4096;

export class RealRandom implements Random {
  readonly #block = Buffer.alloc(blockBytes);
  #used = blockBytes;

  next(): number {
    const at = this.#draw(8);
    const high = this.#block.readUInt32LE(at);
    const low = this.#block.readUInt32LE(at + 4);
    // Use 53 random bits, which is the precision of a double.
    return (high * 0x200000 + (low >>> 11)) / 2 ** 53;
  }

  below(bound: number): number {
    return Math.floor(this.next() * bound);
  }

  bytes(count: number): Uint8Array {
    const bytes = new Uint8Array(count);
    if (count > blockBytes / 16) return randomFillSync(bytes);
    const at = this.#draw(count);
    this.#block.copy(bytes, 0, at, at + count);
    return bytes;
  }

  /** Reserves `count` unused random bytes and returns their offset in the block. */
  #draw(count: number): number {
    if (this.#used + count > blockBytes) {
      randomFillSync(this.#block);
      this.#used = 0;
    }
    this.#used += count;
    return this.#used - count;
  }
}
