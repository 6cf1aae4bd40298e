/**
 * Stores the values of a memtable. Small values are copied into chunks, so that the garbage
 * collector does not have to track them. Large values are kept by reference. Stored bytes never
 * change or move.
 *
 * The address of a small value consists of its chunk number and offset. The address of a large
 * value is its index in a list.
 */
import { bufferView } from "../../base/buffer-view.ts";
import type { ValueSearch } from "../value-search.ts";

/**
 * Chunks are small (64 KB), because a value that a reader retains keeps its whole chunk in memory.
 */
const OFFSET_BITS = 16;
const CHUNK_BYTES = 1 << OFFSET_BITS;
const COPIED_BYTES_MAX = 512;
/** The memory overhead of a Buffer object. */
const OBJECT_BYTES = 112;

const noBytes = Buffer.alloc(0);

export class ValueArena {
  bytes: number;
  readonly #chunks: Uint8Array[];
  /** The ArrayBuffer of each chunk, cached because the `buffer` getter is slow. */
  readonly #memories: ArrayBufferLike[];
  readonly #large: Uint8Array[];
  #current: Uint8Array = noBytes;
  #used = 0;

  /** Creates an empty arena, or an arena that shares the current values of `original`. */
  constructor(original?: ValueArena) {
    this.bytes = original?.bytes ?? 0;
    this.#chunks = original === undefined ? [] : [...original.#chunks];
    this.#memories = this.#chunks.map((chunk) => chunk.buffer);
    this.#large = original === undefined ? [] : [...original.#large];
  }

  /** Returns the value's address. The value must not change any more. */
  add(value: Uint8Array): number {
    const { length } = value;
    if (length === 0) return 0;
    this.bytes += length;
    if (length > COPIED_BYTES_MAX) {
      this.bytes += OBJECT_BYTES;
      return this.#large.push(value) - 1;
    }
    if (this.#used + length > this.#current.length) {
      this.#current = Buffer.allocUnsafeSlow(CHUNK_BYTES);
      this.#chunks.push(this.#current);
      this.#memories.push(this.#current.buffer);
      this.#used = 0;
    }
    const offset = this.#used;
    this.#current.set(value, offset);
    this.#used += length;
    return ((this.#chunks.length - 1) << OFFSET_BITS) | offset;
  }

  /** Loads both ends of a small value into the processor's cache (see prefetch.ts). */
  touch(address: number, length: number): number {
    if (length <= 0 || length > COPIED_BYTES_MAX) return 0;
    const chunk = this.#chunks[address >>> OFFSET_BITS] as Uint8Array;
    const offset = address & (CHUNK_BYTES - 1);
    return (chunk[offset] as number) ^ (chunk[offset + length - 1] as number);
  }

  /** Returns false if a value is known to differ from that of the search. */
  mayMatch(address: number, length: number, search: ValueSearch): boolean {
    if (length !== search.value.length) return false;
    if (length === 0) return true;
    if (length > COPIED_BYTES_MAX) return search.mayBeAt(this.#large[address] as Uint8Array, 0);
    const chunk = this.#chunks[address >>> OFFSET_BITS] as Uint8Array;
    return search.mayBeAt(chunk, address & (CHUNK_BYTES - 1));
  }

  get(address: number, length: number): Uint8Array {
    if (length === 0) return noBytes;
    if (length > COPIED_BYTES_MAX) return this.#large[address] as Uint8Array;
    const memory = this.#memories[address >>> OFFSET_BITS] as ArrayBufferLike;
    return bufferView(memory, address & (CHUNK_BYTES - 1), length);
  }
}
