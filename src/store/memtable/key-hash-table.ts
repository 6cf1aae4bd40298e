/**
 * Stores the keys of a memtable, and finds them through a hash table with linear probing. Keys are
 * never removed. A key's id is its position in `list`. The words directly before that position are
 * reserved for the caller's data.
 */
import type { Key } from "../../base/key.ts";
import { unpackKey } from "../packed-key.ts";
import type { PackedKey } from "../packed-key.ts";
import { GrowableInt32Array } from "./growable-int32-array.ts";

/** A hash table slot has two words: a key's hash and its id. At most half of the slots are used. */
const SLOT_WORDS = 2;
/**
 * Keys that need more probes than this go into an overflow Map. This keeps lookups fast even if a
 * client chooses colliding keys, which it can because the hash function is public.
 */
const PROBES_MAX = 64;

export class KeyHashTable {
  readonly list: GrowableInt32Array;
  count: number;
  #slots: Int32Array;
  readonly #overflow: Map<Key, number>;

  /** Creates an empty table, or a copy of `original`. */
  constructor(original?: KeyHashTable) {
    this.list = new GrowableInt32Array(original?.list);
    this.count = original?.count ?? 0;
    this.#slots = original === undefined ? new Int32Array(16) : original.#slots.slice();
    this.#overflow = new Map(original && original.#overflow);
  }

  get bytes(): number {
    return this.list.bytes + 3 * 4 * SLOT_WORDS * this.count;
  }

  /** Returns the key's id, or 0 if the key is not in the table. */
  find(key: PackedKey): number {
    const slots = this.#slots;
    const mask = slots.length - SLOT_WORDS;
    const { hash } = key;
    for (let probe = 0, at = hash & mask; probe < PROBES_MAX; probe++) {
      const id = slots[at + 1] as number;
      if (id === 0) break;
      if (slots[at] === hash && key.equals(this.list.words, id)) return id;
      at = (at + SLOT_WORDS) & mask;
    }
    return this.#overflow.size === 0 ? 0 : (this.#overflow.get(key.text) ?? 0);
  }

  /** Adds a new key, preceded by `ownWords` zeroed words for the caller, and returns its id. */
  add(key: PackedKey, ownWords: number): number {
    const id = this.list.append(ownWords + key.wordCount) + ownWords;
    key.copyTo(this.list.words, id);
    if (2 * SLOT_WORDS * ++this.count > this.#slots.length) this.#grow(2 * this.#slots.length);
    this.#place(key.hash, id);
    return id;
  }

  /** Makes room for `count` more keys that take `wordsEach` in the list. */
  reserve(count: number, wordsEach: number): void {
    this.list.reserve(count * wordsEach);
    const words = 2 ** Math.ceil(Math.log2(2 * SLOT_WORDS * (this.count + count)));
    if (words > this.#slots.length) this.#grow(words);
  }

  keyOf(id: number): Key {
    return unpackKey(this.list.words, id);
  }

  #place(hash: number, id: number): void {
    const slots = this.#slots;
    const mask = slots.length - SLOT_WORDS;
    for (let probe = 0, at = hash & mask; probe < PROBES_MAX; probe++) {
      if (slots[at + 1] === 0) {
        slots[at] = hash;
        slots[at + 1] = id;
        return;
      }
      at = (at + SLOT_WORDS) & mask;
    }
    this.#overflow.set(this.keyOf(id), id);
  }

  #grow(words: number): void {
    const old = this.#slots;
    this.#slots = new Int32Array(words);
    for (let at = 0; at < old.length; at += SLOT_WORDS) {
      if (old[at + 1] !== 0) this.#place(old[at] as number, old[at + 1] as number);
    }
  }
}
