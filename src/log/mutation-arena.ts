/**
 * Buffers the open batch of a shard. Mutations are encoded as they are made (layout in
 * mutation-codec.ts), so sealing a batch into a record costs nothing and a value is copied exactly
 * once. The memtable keeps the views that put() and reserve() return.
 *
 *   chunks   [ full ][ full ][ current ....|free ]
 *                                          └── the arena that next() returns continues here
 *
 * A mutation never spans chunks. Chunks are never reused or moved, so a view stays valid forever
 * unless rewind() undoes its mutation. After next(), only the new arena may be written to.
 */
import { crc32 } from "node:zlib";
import { assert } from "../base/assert.ts";
import { bufferView } from "../base/buffer-view.ts";
import type { Key } from "../base/key.ts";
import type { Steps } from "../base/steps.ts";
import { mutationOpcodes } from "./mutation-codec.ts";

/** A saved position in the arena, for rewind(). */
export interface ArenaSavepoint {
  readonly chunkCount: number;
  readonly at: number;
  readonly mutationCount: number;
}

/**
 * The first chunk is small so that an idle shard uses little memory. Each later chunk doubles in
 * size.
 */
const firstChunkBytes = 64 * 1024;
const chunkBytesMax = 1024 * 1024;
/** Up to this length a loop writes a latin1 string faster than the call into native code. */
const shortKeyLengthMax = 40;
/** Bytes of a mutation beside its key and value: the op and two varints of up to 5 bytes. */
export const MUTATION_OVERHEAD_BYTES_MAX = 11;

/**
 * A shared empty value. Most index entries have no value, and a view for each would double their
 * memory.
 */
const noBytes = Buffer.alloc(0);

/** A part of a buffer that this batch filled and left for a new one. */
interface FullChunk {
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
  /** The CRC-32 of these bytes, after computeChecksums(). */
  crc?: number;
}

export class MutationArena {
  readonly #full: FullChunk[] = [];
  #fullBytes = 0;
  #current: Buffer;
  /** The ArrayBuffer of the current chunk. */
  #memory: ArrayBufferLike;
  /**
   * The offset of this batch in the current chunk. The bytes before it belong to earlier arenas.
   */
  #start: number;
  #at: number;
  #mutationCount = 0;
  #isSealed = false;

  /** `rest` is the unused part of the previous arena's chunk; see next(). */
  constructor(rest?: { readonly buffer: Buffer; readonly start: number }) {
    this.#current = rest?.buffer ?? Buffer.allocUnsafeSlow(firstChunkBytes);
    this.#memory = this.#current.buffer;
    this.#start = rest?.start ?? 0;
    this.#at = this.#start;
  }

  /** Bytes encoded so far. */
  get byteLength(): number {
    return this.#fullBytes + this.#at - this.#start;
  }

  get mutationCount(): number {
    return this.#mutationCount;
  }

  /** Adds a put and returns the stored copy of `value`. */
  put(key: Key, value: Uint8Array): Buffer {
    const stored = this.reserve(key, value.length);
    stored.set(value);
    return stored;
  }

  /** Adds a put of `length` bytes and returns them, to be filled before the batch is sealed. */
  reserve(key: Key, length: number): Buffer {
    this.#open(mutationOpcodes.put, key.length + length);
    this.#writeKey(key);
    this.#writeVarint(length);
    const start = this.#at;
    this.#at = start + length;
    return length === 0 ? noBytes : bufferView(this.#memory, start, length);
  }

  delete(key: Key): void {
    this.#open(mutationOpcodes.delete, key.length);
    this.#writeKey(key);
  }

  /** Adds a deletion of start <= key < end (no end: to the last key). */
  deleteRange(start: Key, end: Key | undefined): void {
    if (end === undefined) {
      this.#open(mutationOpcodes.deleteToLast, start.length);
      this.#writeKey(start);
    } else {
      this.#open(mutationOpcodes.deleteRange, start.length + end.length);
      this.#writeKey(start);
      this.#writeKey(end);
    }
  }

  /** Adds the mutations of another arena without copying them. It must not change afterwards. */
  append(other: MutationArena): void {
    assert(!this.#isSealed, "A sealed batch cannot be written to");
    for (const chunk of [this.#used(), ...other.#full, other.#used()]) {
      this.#full.push(chunk);
      this.#fullBytes += chunk.end - chunk.start;
    }
    this.#start = this.#at;
    this.#mutationCount += other.#mutationCount;
  }

  /** Returns the current position, so that rewind() can undo later mutations. */
  mark(): ArenaSavepoint {
    return { chunkCount: this.#full.length, at: this.#at, mutationCount: this.#mutationCount };
  }

  /** Undoes everything added since `mark`. */
  rewind(mark: ArenaSavepoint): void {
    assert(!this.#isSealed, "A sealed batch cannot be rewound");
    assert(mark.mutationCount <= this.#mutationCount, "A mark must lie before the end");
    const chunk = this.#full[mark.chunkCount];
    if (chunk !== undefined) {
      for (const { start, end } of this.#full.splice(mark.chunkCount)) {
        this.#fullBytes -= end - start;
      }
      this.#current = chunk.buffer;
      this.#memory = chunk.buffer.buffer;
      this.#start = chunk.start;
    }
    this.#at = mark.at;
    this.#mutationCount = mark.mutationCount;
  }

  /** Returns the encoded mutations, in order: the chunks of a LogRecordToAppend. */
  chunks(): Uint8Array[] {
    const chunks: Uint8Array[] = [];
    for (const { buffer, start, end } of this.#full) {
      if (end > start) chunks.push(buffer.subarray(start, end));
    }
    if (this.#at > this.#start) chunks.push(this.#current.subarray(this.#start, this.#at));
    return chunks;
  }

  /**
   * Computes the checksums of the full chunks, so that appending a large record need not read them in
   * one step. All reserved values must have been filled.
   */
  *computeChecksums(): Steps<void> {
    for (const chunk of this.#full) {
      if (chunk.end === chunk.start) continue;
      chunk.crc = crc32(chunk.buffer.subarray(chunk.start, chunk.end));
      yield;
    }
  }

  /** Returns the known checksums of chunks(), in the same order. */
  checksums(): (number | undefined)[] | undefined {
    if (this.#full.length === 0) return undefined;
    return this.#full.filter(({ start, end }) => end > start).map(({ crc }) => crc);
  }

  /** Seals this batch and returns the arena of the next one, which uses the rest of the chunk. */
  next(): MutationArena {
    this.#isSealed = true;
    return new MutationArena({ buffer: this.#current, start: this.#at });
  }

  #used(): FullChunk {
    return { buffer: this.#current, start: this.#start, end: this.#at };
  }

  #open(op: number, bytes: number): void {
    assert(!this.#isSealed, "A sealed batch cannot be written to");
    if (this.#at + bytes + MUTATION_OVERHEAD_BYTES_MAX > this.#current.length)
      this.#addChunk(bytes);
    this.#current[this.#at++] = op;
    this.#mutationCount++;
  }

  #addChunk(bytes: number): void {
    // Keep the chunk even if it is empty, so that rewind() can find a position that mark() saved in
    // it.
    this.#full.push(this.#used());
    this.#fullBytes += this.#at - this.#start;
    const regular = Math.min(chunkBytesMax, 2 * this.#current.length);
    this.#current = Buffer.allocUnsafeSlow(Math.max(regular, bytes + MUTATION_OVERHEAD_BYTES_MAX));
    this.#memory = this.#current.buffer;
    this.#start = 0;
    this.#at = 0;
  }

  #writeKey(key: Key): void {
    const { length } = key;
    this.#writeVarint(length);
    const at = this.#at;
    if (length <= shortKeyLengthMax) {
      const chunk = this.#current;
      for (let index = 0; index < length; index++) chunk[at + index] = key.charCodeAt(index);
    } else {
      this.#current.write(key, at, length, "latin1");
    }
    this.#at = at + length;
  }

  #writeVarint(value: number): void {
    let left = value;
    while (left >= 0x80) {
      this.#current[this.#at++] = (left & 0x7f) | 0x80;
      left >>>= 7;
    }
    this.#current[this.#at++] = left;
  }
}
