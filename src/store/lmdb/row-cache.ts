/**
 * Caches rows that were recently read from LMDB, and keys that were not found. A cache hit costs a
 * fifth of an LMDB read. Entries are stored in typed arrays, so they do not burden the garbage
 * collector.
 *
 *   ring    consecutive entries; the newest overwrite the oldest
 *           entry, in 32-bit words: value length in bytes (-1: no such row), packed key, value
 *   slots   a hash table with buckets of 8 slots; slot: position of the entry, hash of its key
 *
 * A position counts the words written since the cache was empty, so it reveals whether its entry
 * has been overwritten. The cache is cleared before positions exceed 31 bits.
 *
 * Invariant: the cache returns what LMDB would return, provided that changed() is called for each
 * write. Memory is allocated on demand: the ring and the slots double until they reach the size
 * limit.
 */
import { bufferView } from "../../base/buffer-view.ts";
import type { Key } from "../../base/key.ts";
import type { ValueOrTombstone } from "../base-tree.ts";
import { packKey } from "../packed-key.ts";
import type { PackedKey } from "../packed-key.ts";
import { prefetchSink } from "../prefetch.ts";

const SLOT_WORDS = 2;
const BUCKET_WORDS = 8 * SLOT_WORDS;
const LAST_WORD = BUCKET_WORDS - 1;
/** The number of words in a processor cache line. */
const LINE_WORDS = 16;
/** The size limit of an entry. Larger rows are not cached. */
const ENTRY_WORDS_MAX = 1024;
const POSITION_MAX = 2 ** 31 - 4 * ENTRY_WORDS_MAX;
const FIRST_RING_WORDS = 64 * 1024;
/** Sizes the hash table so that it has one slot for every 64 bytes of the ring buffer. */
const RING_WORDS_PER_BUCKET = 128;
/**
 * The size, in 32-bit words, of the pooled buffers into which get() copies the values that it
 * returns.
 */
const SLAB_WORDS = 8 * 1024;
/** Up to this length, copying in a loop is faster than creating a view for set(). */
const LOOP_WORDS_MAX = 64;
const NO_ROW = -1;

export interface RowChange {
  readonly key: Key;
  /** The key's hash, as computed by packKey(). */
  readonly hash: number;
  readonly entry: ValueOrTombstone;
}

export class RowCache {
  /**
   * The maximum length, in 32-bit words, of the ring buffer that stores the entries. It is a power
   * of two, as is the current length.
   */
  readonly #wordsMax: number;
  #ring = new Int32Array(0);
  #ringBytes = new Uint8Array(0);
  #slots = new Int32Array(BUCKET_WORDS);
  /** The position of the next entry. It starts at 1, because position 0 marks an empty slot. */
  #head = 1;
  /** The hash table slot of the last key that #find() found. */
  #found = 0;
  #slabMemory = new ArrayBuffer(0);
  #slab = new Int32Array(0);
  #slabUsed = 0;

  /**
   * `bytesMax` limits the size of the ring buffer that stores the entries. A limit of 0 disables
   * the cache.
   */
  constructor(bytesMax: number) {
    this.#wordsMax = Math.floor(2 ** Math.floor(Math.log2(bytesMax / 4)));
  }

  get bytes(): number {
    return this.#ring.byteLength + this.#slots.byteLength;
  }

  /**
   * Returns a copy of the value, null if the row is known to be absent, or undefined on a cache
   * miss.
   */
  get(text: Key): ValueOrTombstone | undefined {
    const key = packKey(text);
    const at = this.#find(key);
    if (at < 0) return undefined;
    const length = this.#ring[at] as number;
    return length === NO_ROW ? null : this.#copy(at + 1 + key.wordCount, length);
  }

  /** Caches the result of a read. The key must not be in the cache yet. */
  add(text: Key, value: ValueOrTombstone): void {
    const key = packKey(text);
    const words = 1 + key.wordCount + wordsOf(value?.length ?? 0);
    if (words > Math.min(ENTRY_WORDS_MAX, this.#wordsMax)) return;
    const position = this.#allocate(words);
    this.#head = position + words;
    const at = position & (this.#ring.length - 1);
    key.copyTo(this.#ring, at + 1);
    this.#writeValue(at, key, value);
    this.#setSlot(key.hash, position);
  }

  /**
   * Updates the entry of a row that was written, or deleted if `value` is null. Uncached rows are
   * ignored.
   */
  changed(text: Key, value: ValueOrTombstone): void {
    const key = packKey(text);
    const at = this.#find(key);
    if (at < 0) return;
    const fits = wordsOf(value?.length ?? 0) <= wordsOf(this.#ring[at] as number);
    if (fits) return this.#writeValue(at, key, value);
    this.#slots[this.#found] = 0;
    this.add(text, value);
  }

  /**
   * Applies changed() to several rows in order, after prefetching their memory (see prefetch.ts).
   */
  changedAll(changes: readonly RowChange[]): void {
    const slots = this.#slots;
    const ring = this.#ring;
    const buckets = slots.length - BUCKET_WORDS;
    let sum = 0;
    for (const { hash } of changes) {
      sum ^= (slots[hash & buckets] as number) ^ (slots[(hash & buckets) + LAST_WORD] as number);
    }
    const cached: RowChange[] = [];
    const positions: number[] = [];
    for (const change of changes) {
      const bucket = change.hash & buckets;
      for (let slot = bucket; slot < bucket + BUCKET_WORDS; slot += SLOT_WORDS) {
        if (slots[slot + 1] !== change.hash || slots[slot] === 0) continue;
        cached.push(change);
        positions.push(slots[slot] as number);
        break;
      }
    }
    const mask = ring.length - 1;
    for (const at of positions) {
      sum ^= (ring[at & mask] as number) ^ (ring[(at + LINE_WORDS) & mask] as number);
    }
    prefetchSink.sum = sum & 1;
    for (const { key, entry } of cached) this.changed(key, entry);
  }

  clear(): void {
    this.#slots.fill(0);
    this.#head = 1;
  }

  /** Returns the ring index of the key's entry, or -1 if the key is not cached. */
  #find(key: PackedKey): number {
    const slots = this.#slots;
    const { hash } = key;
    const bucket = hash & (slots.length - BUCKET_WORDS);
    for (let slot = bucket; slot < bucket + BUCKET_WORDS; slot += SLOT_WORDS) {
      if (slots[slot + 1] !== hash) continue;
      const position = slots[slot] as number;
      if (position === 0 || this.#head - position > this.#ring.length) continue;
      const at = position & (this.#ring.length - 1);
      if (!key.equals(this.#ring, at + 1)) continue;
      this.#found = slot;
      return at;
    }
    return -1;
  }

  /** Stores an entry's position in an empty slot of its bucket, or else in the oldest slot. */
  #setSlot(hash: number, position: number): void {
    const slots = this.#slots;
    const bucket = hash & (slots.length - BUCKET_WORDS);
    let chosen = bucket;
    for (let slot = bucket + SLOT_WORDS; slot < bucket + BUCKET_WORDS; slot += SLOT_WORDS) {
      if ((slots[slot] as number) < (slots[chosen] as number)) chosen = slot;
    }
    slots[chosen] = position;
    slots[chosen + 1] = hash;
  }

  /** Returns the position for a new entry. An entry never wraps around the end of the ring. */
  #allocate(words: number): number {
    if (this.#head > POSITION_MAX) this.clear();
    if (this.#head + words > this.#ring.length && this.#ring.length < this.#wordsMax) this.#grow();
    const { length } = this.#ring;
    const left = length - (this.#head & (length - 1));
    return left < words ? this.#head + left : this.#head;
  }

  /**
   * Doubles the ring buffer and its hash table. The buffer wraps around only once it has its
   * maximum size, so the positions of existing entries stay valid.
   */
  #grow(): void {
    const words = Math.min(this.#wordsMax, Math.max(FIRST_RING_WORDS, 2 * this.#ring.length));
    const ring = new Int32Array(words);
    ring.set(this.#ring);
    this.#ring = ring;
    this.#ringBytes = new Uint8Array(ring.buffer);
    const old = this.#slots;
    this.#slots = new Int32Array(Math.ceil(words / RING_WORDS_PER_BUCKET) * BUCKET_WORDS);
    for (let slot = 0; slot < old.length; slot += SLOT_WORDS) {
      if (old[slot] !== 0) this.#setSlot(old[slot + 1] as number, old[slot] as number);
    }
  }

  #writeValue(at: number, key: PackedKey, value: ValueOrTombstone): void {
    this.#ring[at] = value === null ? NO_ROW : value.length;
    if (value !== null) this.#ringBytes.set(value, 4 * (at + 1 + key.wordCount));
  }

  #copy(from: number, length: number): Buffer {
    const words = wordsOf(length);
    if (this.#slabUsed + words > this.#slab.length) {
      this.#slabMemory = Buffer.allocUnsafeSlow(4 * SLAB_WORDS).buffer;
      this.#slab = new Int32Array(this.#slabMemory);
      this.#slabUsed = 0;
    }
    const ring = this.#ring;
    const slab = this.#slab;
    const to = this.#slabUsed;
    if (words > LOOP_WORDS_MAX) slab.set(ring.subarray(from, from + words), to);
    else for (let i = 0; i < words; i++) slab[to + i] = ring[from + i] as number;
    // Copies are aligned to 8 bytes, as in Node's buffer pool, for readers that use typed arrays.
    this.#slabUsed += words + (words & 1);
    return bufferView(this.#slabMemory, 4 * to, length);
  }
}

function wordsOf(bytes: number): number {
  return (bytes + 3) >> 2;
}
