/**
 * A sparse bitmap of offsets, whose chunks are allocated on demand. Bulk operations collect offsets
 * in it in any order and then visit them in ascending order, so that each block is read and written
 * once.
 */
import { assert } from "../../../base/assert.ts";

/**
 * The number of offsets per chunk of the bitmap (512 bytes). A stored block seldom has more events
 * than this, and small chunks waste little memory in a sparse set.
 */
const CHUNK_OFFSETS = 4096;
/** The number of chunks at which the set is full (32 MiB). */
const CHUNKS_MAX = 65_536;

export class OffsetSet {
  readonly #chunks = new Map<number, Uint32Array>();
  /** The chunk numbers in ascending order, including freed ones, or undefined if they must be sorted again. */
  #order: Float64Array | undefined;
  #lastNumber = -1;
  #last: Uint32Array = new Uint32Array(0);

  /** Whether the set has reached its memory limit, so that the caller should stop adding. */
  get isFull(): boolean {
    return this.#chunks.size >= CHUNKS_MAX;
  }

  /** Adds `count` consecutive offsets. */
  add(first: number, count: number): void {
    for (let offset = first; offset < first + count; offset++) {
      const bit = offset % CHUNK_OFFSETS;
      const words = this.#chunk((offset - bit) / CHUNK_OFFSETS);
      words[bit >>> 5] = (words[bit >>> 5] as number) | (1 << (bit & 31));
    }
  }

  has(offset: number): boolean {
    const bit = offset % CHUNK_OFFSETS;
    const word = this.#chunks.get((offset - bit) / CHUNK_OFFSETS)?.[bit >>> 5] ?? 0;
    return (word & (1 << (bit & 31))) !== 0;
  }

  delete(offset: number): void {
    const bit = offset % CHUNK_OFFSETS;
    const number = (offset - bit) / CHUNK_OFFSETS;
    const words = this.#chunks.get(number);
    if (words === undefined) return;
    words[bit >>> 5] = (words[bit >>> 5] as number) & ~(1 << (bit & 31));
    if (words[bit >>> 5] !== 0 || nextBit(words, 0) >= 0) return;
    this.#chunks.delete(number);
    this.#lastNumber = -1;
  }

  /** Returns the smallest offset in the set that is at least `from`, or -1 if there is none. */
  next(from: number): number {
    const order = (this.#order ??= Float64Array.from(this.#chunks.keys()).sort());
    const bit = from % CHUNK_OFFSETS;
    const number = (from - bit) / CHUNK_OFFSETS;
    let orderIndex = lowerBound(order, number);
    let start = order[orderIndex] === number ? bit : 0;
    for (; orderIndex < order.length; orderIndex++, start = 0) {
      const words = this.#chunks.get(order[orderIndex] as number);
      const found = words === undefined ? -1 : nextBit(words, start);
      if (found >= 0) return (order[orderIndex] as number) * CHUNK_OFFSETS + found;
    }
    return -1;
  }

  #chunk(number: number): Uint32Array {
    if (number === this.#lastNumber) return this.#last;
    let words = this.#chunks.get(number);
    if (words === undefined) {
      assert(Number.isSafeInteger(number) && number >= 0, "Chunk number must be an integer");
      words = new Uint32Array(CHUNK_OFFSETS / 32);
      this.#chunks.set(number, words);
      this.#order = undefined;
    }
    this.#lastNumber = number;
    this.#last = words;
    return words;
  }
}

/** Returns the first set bit at or after `from`, or -1 if there is none. */
function nextBit(words: Uint32Array, from: number): number {
  let index = from >>> 5;
  let word = (words[index] ?? 0) & (-1 << (from & 31));
  while (word === 0) {
    if (++index >= words.length) return -1;
    word = words[index] as number;
  }
  return index * 32 + 31 - Math.clz32(word & -word);
}

/** Returns the index of the first element that is not less than `number`. */
function lowerBound(ascending: Float64Array, number: number): number {
  let low = 0;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ascending[middle] as number) < number) low = middle + 1;
    else high = middle;
  }
  return low;
}
