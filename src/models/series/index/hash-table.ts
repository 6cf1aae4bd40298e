/**
 * An in-memory hash table of the series whose hashes are not yet merged into buckets
 * (hash-index.ts). It preserves insertion order. To avoid allocating objects, each entry is three
 * numbers and a slot in typed arrays.
 */

/** The number of 32-bit words in an entry: hash, measurement id and series id. */
export const WORDS_PER_HASH_ENTRY = 3;
export const BYTES_PER_HASH_ENTRY = 4 * WORDS_PER_HASH_ENTRY;
const FIRST_ENTRIES = 1024;
/** The minimum number of slots per entry, so that most failed lookups end at the first probe. */
const SLOTS_EACH = 4;

/** A series together with the hash of its tags. */
export interface HashedSeries {
  readonly hash: number;
  readonly measurementId: number;
  readonly seriesId: number;
}

/** Returns whether a series with a matching hash is really the series being looked up. */
export type SeriesMatcher = (seriesId: number) => boolean;

export class SeriesHashTable {
  #entries = new Uint32Array(FIRST_ENTRIES * WORDS_PER_HASH_ENTRY);
  /** Each slot holds an entry's index plus 1, or 0 if it is free. */
  #slots = new Int32Array(FIRST_ENTRIES * SLOTS_EACH);
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** A view of the words of all entries, which is valid until the table changes. */
  get words(): Uint32Array {
    return this.#entries.subarray(0, this.#count * WORDS_PER_HASH_ENTRY);
  }

  add({ hash, measurementId, seriesId }: HashedSeries): void {
    const at = this.#count * WORDS_PER_HASH_ENTRY;
    if (at === this.#entries.length) this.#grow();
    this.#entries[at] = hash;
    this.#entries[at + 1] = measurementId;
    this.#entries[at + 2] = seriesId;
    this.#put(this.#count++);
  }

  /** Adds the entries of another table, and `shift` to their series ids. */
  addAll({ words }: SeriesHashTable, shift: number): void {
    const start = this.#count * WORDS_PER_HASH_ENTRY;
    const end = start + words.length;
    while (end > this.#entries.length) this.#grow();
    const entries = this.#entries;
    entries.set(words, start);
    for (let at = start; at < end; at += WORDS_PER_HASH_ENTRY) {
      entries[at + 2] = (entries[at + 2] as number) + shift;
      this.#put(this.#count++);
    }
  }

  /** Returns the id of the series with this hash and measurement that `isSeries` accepts, or 0. */
  find(hash: number, measurementId: number, isSeries: SeriesMatcher): number {
    const entries = this.#entries;
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let slot = hash & mask; slots[slot] !== 0; slot = (slot + 1) & mask) {
      const at = ((slots[slot] as number) - 1) * WORDS_PER_HASH_ENTRY;
      if (entries[at] !== hash || entries[at + 1] !== measurementId) continue;
      const seriesId = entries[at + 2] as number;
      if (isSeries(seriesId)) return seriesId;
    }
    return 0;
  }

  /** Removes the newest entries until `count` remain. */
  truncate(count: number): void {
    while (this.#count > count) {
      // No entry was inserted after this one, so clearing its slot cannot break a probe chain.
      const entry = this.#count--;
      const mask = this.#slots.length - 1;
      let slot = (this.#entries[(entry - 1) * WORDS_PER_HASH_ENTRY] as number) & mask;
      while (this.#slots[slot] !== entry) slot = (slot + 1) & mask;
      this.#slots[slot] = 0;
    }
  }

  /** Removes the `count` oldest entries. */
  dropFirst(count: number): void {
    const rest = this.#entries.slice(
      count * WORDS_PER_HASH_ENTRY,
      this.#count * WORDS_PER_HASH_ENTRY,
    );
    const left = this.#count - count;
    let length = FIRST_ENTRIES;
    while (length < left) length *= 2;
    this.#entries = new Uint32Array(length * WORDS_PER_HASH_ENTRY);
    this.#entries.set(rest);
    this.#count = left;
    this.#fillSlots(length);
  }

  #grow(): void {
    const entries = new Uint32Array(this.#entries.length * 2);
    entries.set(this.#entries);
    this.#entries = entries;
    this.#fillSlots(entries.length / WORDS_PER_HASH_ENTRY);
  }

  #fillSlots(entries: number): void {
    this.#slots = new Int32Array(entries * SLOTS_EACH);
    for (let entry = 0; entry < this.#count; entry++) this.#put(entry);
  }

  #put(entry: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = (this.#entries[entry * WORDS_PER_HASH_ENTRY] as number) & mask;
    while (slots[slot] !== 0) slot = (slot + 1) & mask;
    slots[slot] = entry + 1;
  }
}
