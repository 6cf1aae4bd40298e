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
 * write.
 *
 * Memory is allocated on demand, and in small steps, because doubling a large array would block the
 * event loop. The ring grows by one chunk at a time. The slots are in pages, which are split one
 * after another (linear hashing).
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
/** Smaller chunks slow down reads, because there are more array objects to keep in processor caches. */
const CHUNK_BITS = 18;
const CHUNK_WORDS = 1 << CHUNK_BITS;
/** A full cache has a page for each chunk, and so one slot for every 64 bytes of the ring. */
const PAGE_BITS = CHUNK_BITS - 3;
const PAGE_WORDS = 1 << PAGE_BITS;
const BUCKET_MASK = PAGE_WORDS - BUCKET_WORDS;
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
   * of two.
   */
  readonly #wordsMax: number;
  readonly #chunkWords: number;
  readonly #chunks: Int32Array[] = [];
  readonly #chunkBytes: Uint8Array[] = [];
  /** The length is a power of two. A page that has not been split yet appears in both halves. */
  #pages: Int32Array[] = [new Int32Array(PAGE_WORDS)];
  #pageCount = 1;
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
    this.#chunkWords = Math.min(CHUNK_WORDS, this.#wordsMax);
  }

  get bytes(): number {
    return 4 * (this.#chunks.length * this.#chunkWords + this.#pageCount * PAGE_WORDS);
  }

  /**
   * Returns a copy of the value, null if the row is known to be absent, or undefined on a cache
   * miss.
   */
  get(text: Key): ValueOrTombstone | undefined {
    const key = packKey(text);
    const position = this.#find(key);
    if (position === 0) return undefined;
    const chunk = this.#chunkOf(position);
    const at = this.#offsetOf(position);
    const length = chunk[at] as number;
    return length === NO_ROW ? null : this.#copy(chunk, at + 1 + key.wordCount, length);
  }

  /** Caches the result of a read. The key must not be in the cache yet. */
  add(text: Key, value: ValueOrTombstone): void {
    const key = packKey(text);
    const words = 1 + key.wordCount + wordsOf(value?.length ?? 0);
    if (words > Math.min(ENTRY_WORDS_MAX, this.#wordsMax)) return;
    const position = this.#allocate(words);
    this.#head = position + words;
    key.copyTo(this.#chunkOf(position), this.#offsetOf(position) + 1);
    this.#writeValue(position, key, value);
    this.#setSlot(key.hash, position);
  }

  /**
   * Updates the entry of a row that was written, or deleted if `value` is null. Uncached rows are
   * ignored.
   */
  changed(text: Key, value: ValueOrTombstone): void {
    const key = packKey(text);
    const position = this.#find(key);
    if (position === 0) return;
    const oldLength = this.#chunkOf(position)[this.#offsetOf(position)] as number;
    const fits = wordsOf(value?.length ?? 0) <= wordsOf(oldLength);
    if (fits) return this.#writeValue(position, key, value);
    this.#pageOf(key.hash)[this.#found] = 0;
    this.add(text, value);
  }

  /**
   * Applies changed() to several rows in order, after prefetching their memory (see prefetch.ts).
   */
  changedAll(changes: readonly RowChange[]): void {
    let sum = 0;
    for (const { hash } of changes) {
      const slots = this.#pageOf(hash);
      const bucket = hash & BUCKET_MASK;
      sum ^= (slots[bucket] as number) ^ (slots[bucket + LAST_WORD] as number);
    }
    const cached: RowChange[] = [];
    const positions: number[] = [];
    for (const change of changes) {
      const slots = this.#pageOf(change.hash);
      const bucket = change.hash & BUCKET_MASK;
      for (let slot = bucket; slot < bucket + BUCKET_WORDS; slot += SLOT_WORDS) {
        if (slots[slot + 1] !== change.hash || slots[slot] === 0) continue;
        cached.push(change);
        positions.push(slots[slot] as number);
        break;
      }
    }
    const mask = this.#chunkWords - 1;
    for (const at of positions) {
      const chunk = this.#chunkOf(at);
      sum ^= (chunk[at & mask] as number) ^ (chunk[(at + LINE_WORDS) & mask] as number);
    }
    prefetchSink.sum = sum & 1;
    for (const { key, entry } of cached) this.changed(key, entry);
  }

  clear(): void {
    for (const page of this.#pages) page.fill(0);
    this.#head = 1;
  }

  #pageOf(hash: number): Int32Array {
    return this.#pages[(hash >>> PAGE_BITS) & (this.#pages.length - 1)] as Int32Array;
  }

  #chunkIndexOf(position: number): number {
    return (position & (this.#wordsMax - 1)) >> CHUNK_BITS;
  }

  #chunkOf(position: number): Int32Array {
    return this.#chunks[this.#chunkIndexOf(position)] as Int32Array;
  }

  #offsetOf(position: number): number {
    return position & (this.#chunkWords - 1);
  }

  /** Returns the position of the key's entry, or 0 if the key is not cached. */
  #find(key: PackedKey): number {
    const { hash } = key;
    const slots = this.#pageOf(hash);
    const bucket = hash & BUCKET_MASK;
    for (let slot = bucket; slot < bucket + BUCKET_WORDS; slot += SLOT_WORDS) {
      if (slots[slot + 1] !== hash) continue;
      const position = slots[slot] as number;
      if (position === 0 || this.#head - position > this.#wordsMax) continue;
      if (!key.equals(this.#chunkOf(position), this.#offsetOf(position) + 1)) continue;
      this.#found = slot;
      return position;
    }
    return 0;
  }

  /** Stores an entry's position in an empty slot of its bucket, or else in the oldest slot. */
  #setSlot(hash: number, position: number): void {
    const slots = this.#pageOf(hash);
    const bucket = hash & BUCKET_MASK;
    let chosen = bucket;
    for (let slot = bucket + SLOT_WORDS; slot < bucket + BUCKET_WORDS; slot += SLOT_WORDS) {
      if ((slots[slot] as number) < (slots[chosen] as number)) chosen = slot;
    }
    slots[chosen] = position;
    slots[chosen + 1] = hash;
  }

  /** Returns the position for a new entry. An entry never crosses the end of a chunk. */
  #allocate(words: number): number {
    if (this.#head > POSITION_MAX) this.clear();
    const left = this.#chunkWords - this.#offsetOf(this.#head);
    const position = left < words ? this.#head + left : this.#head;
    if (this.#chunkIndexOf(position) === this.#chunks.length) this.#grow();
    return position;
  }

  #grow(): void {
    const chunk = new Int32Array(this.#chunkWords);
    this.#chunks.push(chunk);
    this.#chunkBytes.push(new Uint8Array(chunk.buffer));
    // Pages are split ahead of need, because a page gets twice its share of keys until its turn.
    const pageCount = Math.min(2 * this.#chunks.length - 1, this.#wordsMax / this.#chunkWords);
    while (this.#pageCount < pageCount) this.#splitPage();
  }

  #splitPage(): void {
    if (this.#pageCount === this.#pages.length) this.#pages = this.#pages.concat(this.#pages);
    const old = this.#pages[this.#pageCount] as Int32Array;
    const added = old.slice();
    this.#pages[this.#pageCount++] = added;
    for (let slot = 0; slot < PAGE_WORDS; slot += SLOT_WORDS) {
      const other = this.#pageOf(old[slot + 1] as number) === old ? added : old;
      other[slot] = 0;
    }
  }

  #writeValue(position: number, key: PackedKey, value: ValueOrTombstone): void {
    const at = this.#offsetOf(position);
    const bytes = this.#chunkBytes[this.#chunkIndexOf(position)] as Uint8Array;
    this.#chunkOf(position)[at] = value === null ? NO_ROW : value.length;
    if (value !== null) bytes.set(value, 4 * (at + 1 + key.wordCount));
  }

  #copy(chunk: Int32Array, from: number, length: number): Buffer {
    const words = wordsOf(length);
    if (this.#slabUsed + words > this.#slab.length) {
      this.#slabMemory = Buffer.allocUnsafeSlow(4 * SLAB_WORDS).buffer;
      this.#slab = new Int32Array(this.#slabMemory);
      this.#slabUsed = 0;
    }
    const slab = this.#slab;
    const to = this.#slabUsed;
    if (words > LOOP_WORDS_MAX) slab.set(chunk.subarray(from, from + words), to);
    else for (let i = 0; i < words; i++) slab[to + i] = chunk[from + i] as number;
    // Copies are aligned to 8 bytes, as in Node's buffer pool, for readers that use typed arrays.
    this.#slabUsed += words + (words & 1);
    return bufferView(this.#slabMemory, 4 * to, length);
  }
}

function wordsOf(bytes: number): number {
  return (bytes + 3) >> 2;
}
