/**
 * Holds the recent ids of the dedup index in an open-addressing hash table, which is one typed
 * array and is always sorted.
 *
 *   slot   4 words: hash1 (0 = empty), hash2, offset low, offset high u16 | partition u16 << 16
 *   home   an entry's preferred slot, given by the top bits of hash1
 *
 * Colliding entries are ordered by (hash1, hash2), and equal entries by insertion ("ordered linear
 * probing"): an insert moves the larger entries of its cluster up by one slot. Because the top bits
 * choose the home slot, the whole array is sorted. This has three benefits. A search ends at the
 * first larger hash, so a miss, which is the usual case, is as cheap as a hit. The table can be
 * written as a segment without sorting. Growing the table takes a single pass.
 *
 * Invariants: an entry is in its home slot or at most PROBE_DISTANCE_MAX slots after it, with no
 * empty slot in between. Probing does not wrap around: the last home slot is followed by
 * PROBE_DISTANCE_MAX more slots and one slot that always stays empty.
 */
import { assert } from "../../../base/assert.ts";

/** Receives the location of an event that may have the id. Returns true to stop the search. */
export type DedupCandidateVisitor = (partition: number, offset: number) => boolean;

/** The number of slots in a new table (80 KiB). */
export const TABLE_SLOTS_MIN = 4096;
/**
 * The maximum number of slots (4 MiB). A larger table would mean fewer segments to merge on disk,
 * but would block the event loop longer when it grows, is cleared, or is refilled after a restart.
 */
export const TABLE_SLOTS_MAX = 256 * 1024;
/**
 * The maximum load factor. A higher one would use less memory per id, but above three quarters the
 * cluster length, and with it the insert time, grows steeply.
 */
const LOAD_MAX = 0.75;
export const TABLE_ENTRIES_MAX = TABLE_SLOTS_MAX * LOAD_MAX;
/**
 * The maximum distance between an entry and the slot that its hash selects. With well-distributed
 * hashes it stays below a few hundred. At the limit add() reports the table as full, so that many
 * equal hashes cannot make it slow.
 */
export const PROBE_DISTANCE_MAX = 1024;

/** The number of 32-bit words in a table slot, and in an entry of a segment page. */
export const WORDS_PER_ENTRY = 4;
/** Up to this many words are moved in a loop, which is cheaper than a call of copyWithin(). */
const COPIED_WORDS_MAX = 64;
const HIGH = 0x100000000;

/** Decodes an entry's offset from its words 2 and 3. */
export function decodeEntryEventOffset(low: number, high: number): number {
  return (high & 0xffff) * HIGH + low;
}

/** Decodes an entry's partition number from its word 3. */
export function decodeEntryPartition(high: number): number {
  return high >>> 16;
}

function allocate(slots: number): Uint32Array {
  return new Uint32Array((slots + PROBE_DISTANCE_MAX + 1) * WORDS_PER_ENTRY);
}

export class DedupTable {
  #words: Uint32Array;
  #slots: number;
  /** The right shift that turns hash1 into the number of its home slot. */
  #shift: number;
  #count = 0;

  /** `slots` must be a power of two from TABLE_SLOTS_MIN to TABLE_SLOTS_MAX. */
  constructor(slots = TABLE_SLOTS_MIN) {
    assert(slots >= TABLE_SLOTS_MIN && slots <= TABLE_SLOTS_MAX, "Slots must be in bounds");
    assert((slots & (slots - 1)) === 0, "Slots must be a power of two");
    this.#slots = slots;
    this.#shift = 32 - Math.log2(slots);
    this.#words = allocate(slots);
  }

  get count(): number {
    return this.#count;
  }

  get slots(): number {
    return this.#slots;
  }

  get memoryBytes(): number {
    return this.#words.byteLength;
  }

  /**
   * Adds an entry, even if entries with equal hashes exist. `hash1` must be at least 1. Returns
   * false if the table has TABLE_ENTRIES_MAX entries, or if there is no empty slot within
   * PROBE_DISTANCE_MAX.
   */
  // oxlint-disable-next-line max-params -- called for every event: an object would be garbage
  add(hash1: number, hash2: number, partition: number, offset: number): boolean {
    if (this.#count >= this.#slots * LOAD_MAX) {
      if (this.#slots === TABLE_SLOTS_MAX) return false;
      this.#grow();
    }
    const words = this.#words;
    const home = (hash1 >>> this.#shift) * WORDS_PER_ENTRY;
    let at = home;
    let there = words[at] as number;
    while (there !== 0 && there <= hash1) {
      if (there === hash1 && (words[at + 1] as number) > hash2) break;
      at += WORDS_PER_ENTRY;
      there = words[at] as number;
    }
    let empty = at;
    while (words[empty] !== 0) empty += WORDS_PER_ENTRY;
    if (empty - home > PROBE_DISTANCE_MAX * WORDS_PER_ENTRY) return false;
    if (empty > at) moveUp(words, at, empty);
    words[at] = hash1;
    words[at + 1] = hash2;
    words[at + 2] = offset;
    words[at + 3] = Math.floor(offset / HIGH) | (partition << 16);
    this.#count++;
    return true;
  }

  /** Visits the entries with these hashes. Returns true if the visitor stopped the search. */
  candidates(hash1: number, hash2: number, visit: DedupCandidateVisitor): boolean {
    for (let entry = this.find(hash1, hash2); entry >= 0; entry = this.next(entry)) {
      if (visit(this.partition(entry), this.offset(entry))) return true;
    }
    return false;
  }

  /** Returns the word index of the first entry with these hashes, or -1. */
  find(hash1: number, hash2: number): number {
    const words = this.#words;
    let at = (hash1 >>> this.#shift) * WORDS_PER_ENTRY;
    let there = words[at] as number;
    while (there !== 0 && there < hash1) {
      at += WORDS_PER_ENTRY;
      there = words[at] as number;
    }
    while (there === hash1) {
      const second = words[at + 1] as number;
      if (second === hash2) return at;
      if (second > hash2) return -1;
      at += WORDS_PER_ENTRY;
      there = words[at] as number;
    }
    return -1;
  }

  /** Returns the next entry with the same hashes, or -1. `entry` comes from find() or next(). */
  next(entry: number): number {
    const words = this.#words;
    const next = entry + WORDS_PER_ENTRY;
    return words[next] === words[entry] && words[next + 1] === words[entry + 1] ? next : -1;
  }

  partition(entry: number): number {
    return decodeEntryPartition(this.#words[entry + 3] as number);
  }

  offset(entry: number): number {
    return decodeEntryEventOffset(
      this.#words[entry + 2] as number,
      this.#words[entry + 3] as number,
    );
  }

  /** Removes one entry, and moves the displaced entries after it down by one slot. */
  remove(entry: number): void {
    const words = this.#words;
    assert(words[entry] !== 0, "The entry to remove must be there");
    let end = entry + WORDS_PER_ENTRY;
    while (words[end] !== 0 && this.#home(end) < end) end += WORDS_PER_ENTRY;
    words.copyWithin(entry, entry + WORDS_PER_ENTRY, end);
    words.fill(0, end - WORDS_PER_ENTRY, end);
    this.#count--;
  }

  /** Empties the table for reuse, keeping its capacity. */
  clear(): void {
    this.#words.fill(0);
    this.#count = 0;
  }

  /**
   * Fills `into` with the next entries in order, starting at `position` (initially 0), and returns
   * the position to continue from. The caller must not read more than `count` entries.
   */
  read(position: number, into: Uint32Array): number {
    const words = this.#words;
    let filled = 0;
    let at = position;
    for (; filled < into.length; at += WORDS_PER_ENTRY) {
      assert(at < words.length, "No more entries must be read than there are");
      if (words[at] === 0) continue;
      for (let k = 0; k < WORDS_PER_ENTRY; k++) into[filled++] = words[at + k] as number;
    }
    return at;
  }

  /** Returns the word index of the home slot of the entry at `at`. */
  #home(at: number): number {
    return ((this.#words[at] as number) >>> this.#shift) * WORDS_PER_ENTRY;
  }

  /**
   * Doubles the number of slots. The entries are sorted, so each goes to its home slot or to the
   * next free slot.
   */
  #grow(): void {
    const old = this.#words;
    this.#slots *= 2;
    this.#shift--;
    this.#words = allocate(this.#slots);
    let free = 0;
    for (let from = 0; from < old.length; from += WORDS_PER_ENTRY) {
      if (old[from] === 0) continue;
      const at = Math.max(free, ((old[from] as number) >>> this.#shift) * WORDS_PER_ENTRY);
      for (let k = 0; k < WORDS_PER_ENTRY; k++) this.#words[at + k] = old[from + k] as number;
      free = at + WORDS_PER_ENTRY;
    }
    assert(free < this.#words.length, "The last slot must stay empty");
  }
}

/** Moves words[from … to) up by one slot; the slot at `to` is empty. */
function moveUp(words: Uint32Array, from: number, to: number): void {
  if (to - from > COPIED_WORDS_MAX) {
    words.copyWithin(from + WORDS_PER_ENTRY, from, to);
    return;
  }
  for (let at = to - 1; at >= from; at--) words[at + WORDS_PER_ENTRY] = words[at] as number;
}
