/**
 * Caches series by the raw bytes of their keys, so that the key of a known series need not be
 * split, sorted or unescaped. Two generations bound the size: a key that is not looked up while the
 * young generation fills is evicted with the old generation.
 *
 *   bytes ─▶ hash table (open addressing) ─▶ entry: position of the key bytes, series, measurement
 */
import { dataViewOfBytes } from "./byte-words.ts";
import { copyToLargerArray } from "./batch-builder.ts";

/**
 * The number of high hash bits that select a table. Several small tables keep each resize short.
 */
const TABLE_BITS = 4;
/** The maximum total key size in one generation of a table. */
const KEY_BYTES_MAX = 3 * 1024 * 1024;
/** The maximum number of entries in one generation of a table. */
const ENTRIES_MAX = 1 << 16;

/** The measurement and series that a key identifies. */
export interface CachedSeriesEntry<M> {
  readonly measurement: M;
  readonly seriesId: number;
}

/** Hashes a range of bytes. `seed` identifies the database. */
export function hashSeriesKeyBytes(
  bytes: Uint8Array,
  start: number,
  { end, seed }: HashEnd,
): number {
  let hash = initialHashOfSeed(seed);
  let i = start;
  for (; i + 4 <= end; i += 4) {
    const low = (bytes[i] as number) | ((bytes[i + 1] as number) << 8);
    const high = (bytes[i + 2] as number) | ((bytes[i + 3] as number) << 8);
    hash = mixIntoHash(hash, low | (high << 16));
  }
  for (; i < end; i++) hash = mixIntoHash(hash, bytes[i] as number);
  return hash;
}

interface HashEnd {
  readonly end: number;
  readonly seed: number;
}

/**
 * Mixes a word or a trailing byte into the hash. The step is reversible, so the same key never has
 * the same hash in two databases.
 */
export function mixIntoHash(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x2c1b3c6d);
  return product ^ (product >>> 15);
}

/** Returns the initial hash value for a seed. */
export function initialHashOfSeed(seed: number): number {
  return Math.imul(seed ^ 0x811c9dc5, 0x85ebca6b) | 0;
}

export type SeriesKeys<M> = Pick<SeriesKeyCache<M>, "seriesId" | "find" | "add" | "clear">;

export class SeriesKeyCache<M> {
  #tables = newTables<M>();
  /** The buffer of the previous key, so that all keys of a request body share one DataView. */
  #bytes: Uint8Array = new Uint8Array(0);
  #words = dataViewOfBytes(this.#bytes);
  /** The series id from the last successful find(). */
  seriesId = 0;

  /** Returns the key's measurement and sets `seriesId`. Returns undefined on a cache miss. */
  find(key: HashedSeriesKey): M | undefined {
    const table = this.#tableOf(key);
    if (key.bytes !== this.#bytes) this.#words = dataViewOfBytes((this.#bytes = key.bytes));
    const measurement = table.find(key, this.#words);
    this.seriesId = table.seriesId;
    return measurement;
  }

  /** Adds a key after a cache miss. */
  add(key: HashedSeriesKey, series: CachedSeriesEntry<M>): void {
    this.#tableOf(key).add(key, series);
  }

  clear(): void {
    this.#tables = newTables();
  }

  #tableOf({ hash }: HashedSeriesKey): AgingTable<M> {
    return (this.#tables[hash >>> (32 - TABLE_BITS)] ??= new AgingTable());
  }
}

/** A table is allocated when it is first used: many databases store no time series. */
function newTables<M>(): (AgingTable<M> | undefined)[] {
  return Array.from({ length: 1 << TABLE_BITS }, () => undefined);
}

/** A hash table with a young and an old generation. */
class AgingTable<M> {
  #young = new KeyTable<M>();
  #old = new KeyTable<M>();
  /** The series id from the last successful find(). */
  seriesId = 0;

  /** Returns the key's measurement and sets `seriesId`. Returns undefined on a cache miss. */
  find(key: HashedSeriesKey, words: DataView): M | undefined {
    let entry = this.#young.find(key, words);
    if (entry >= 0) {
      this.seriesId = this.#young.seriesAt(entry);
      return this.#young.measurementAt(entry);
    }
    entry = this.#old.find(key, words);
    if (entry < 0) return undefined;
    this.seriesId = this.#old.seriesAt(entry);
    const measurement = this.#old.measurementAt(entry);
    this.add(key, { measurement, seriesId: this.seriesId });
    return measurement;
  }

  add(key: HashedSeriesKey, series: CachedSeriesEntry<M>): void {
    if (!this.#young.hasCapacity(key.end - key.start)) {
      this.#old = this.#young;
      this.#young = new KeyTable();
    }
    this.#young.add(key, series);
  }
}

/** The position of a series key in a buffer, and its hash. The object is reused for each line. */
export interface HashedSeriesKey {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  readonly hash: number;
}

class KeyTable<M> {
  /** Each slot holds an entry's index plus 1, or 0 if it is free. At most half are in use. */
  #slots = new Int32Array(256);
  #hashes = new Int32Array(128);
  #starts = new Uint32Array(128);
  #ends = new Uint32Array(128);
  #series = new Uint32Array(128);
  #arena = Buffer.allocUnsafe(4096);
  #arenaWords = dataViewOfBytes(this.#arena);
  readonly #measurements: M[] = [];
  #used = 0;

  hasCapacity(bytes: number): boolean {
    return this.#measurements.length < ENTRIES_MAX && this.#used + bytes <= KEY_BYTES_MAX;
  }

  seriesAt(entry: number): number {
    return this.#series[entry] as number;
  }

  measurementAt(entry: number): M {
    return this.#measurements[entry] as M;
  }

  /** Returns the entry index of a key, or -1 if the key is missing. */
  find(key: HashedSeriesKey, words: DataView): number {
    const { hash } = key;
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let slot = mixHighBits(hash) & mask; ; slot = (slot + 1) & mask) {
      const entry = (slots[slot] as number) - 1;
      if (entry < 0) return -1;
      if (this.#hashes[entry] === hash && this.#isAt(entry, key, words)) return entry;
    }
  }

  add(
    { bytes, start, end, hash }: HashedSeriesKey,
    { measurement, seriesId }: CachedSeriesEntry<M>,
  ): void {
    const entry = this.#measurements.length;
    if (entry === this.#hashes.length) this.#grow();
    this.#measurements.push(measurement);
    this.#hashes[entry] = hash;
    this.#series[entry] = seriesId;
    this.#starts[entry] = this.#used;
    this.#keep(bytes.subarray(start, end));
    this.#ends[entry] = this.#used;
    this.#put(entry, hash);
  }

  #put(entry: number, hash: number): void {
    const mask = this.#slots.length - 1;
    let slot = mixHighBits(hash) & mask;
    while (this.#slots[slot] !== 0) slot = (slot + 1) & mask;
    this.#slots[slot] = entry + 1;
  }

  #isAt(entry: number, { start, end }: HashedSeriesKey, words: DataView): boolean {
    const at = this.#starts[entry] as number;
    if ((this.#ends[entry] as number) - at !== end - start) return false;
    const arena = this.#arenaWords;
    const shift = at - start;
    let i = start;
    for (; i + 4 <= end; i += 4) {
      if (words.getInt32(i, true) !== arena.getInt32(i + shift, true)) return false;
    }
    for (; i < end; i++) if (words.getUint8(i) !== arena.getUint8(i + shift)) return false;
    return true;
  }

  #keep(key: Uint8Array): void {
    const end = this.#used + key.length;
    if (end > this.#arena.length) {
      const arena = Buffer.allocUnsafe(Math.max(end, this.#arena.length * 2));
      this.#arena.copy(arena, 0, 0, this.#used);
      this.#arena = arena;
      this.#arenaWords = dataViewOfBytes(arena);
    }
    this.#arena.set(key, this.#used);
    this.#used = end;
  }

  #grow(): void {
    const length = this.#hashes.length * 2;
    this.#hashes = copyToLargerArray(this.#hashes, new Int32Array(length));
    this.#starts = copyToLargerArray(this.#starts, new Uint32Array(length));
    this.#ends = copyToLargerArray(this.#ends, new Uint32Array(length));
    this.#series = copyToLargerArray(this.#series, new Uint32Array(length));
    this.#slots = new Int32Array(length * 2);
    for (let entry = 0; entry < this.#measurements.length; entry++) {
      this.#put(entry, this.#hashes[entry] as number);
    }
  }
}

/** Folds the high bits into the low bits, which are the weakest in a multiplicative hash. */
function mixHighBits(hash: number): number {
  return (hash ^ (hash >>> 15)) >>> 0;
}
