/**
 * The keys of a memtable, and a hash table with linear probing that finds them. Keys are only
 * added. A key's id is its position in `list`; the words before that position are its owner's.
 */
import type { Key } from "../../base/key.ts";
import { unpackKey } from "../packed-key.ts";
import type { PackedKey } from "../packed-key.ts";
import { WordList } from "./word-list.ts";

/** A slot has the hash and the id of a key. At most half of the slots are used. */
const SLOT_WORDS = 2;
/** The hash is no secret, so a client can choose colliding keys. They then go into a Map. */
const PROBES_MAX = 64;

export class KeyTable {
  readonly list: WordList;
  count: number;
  #slots: Int32Array;
  readonly #overflow: Map<Key, number>;

  /** An empty table, or a copy. */
  constructor(original?: KeyTable) {
    this.list = new WordList(original?.list);
    this.count = original?.count ?? 0;
    this.#slots = original === undefined ? new Int32Array(16) : original.#slots.slice();
    this.#overflow = new Map(original && original.#overflow);
  }

  get bytes(): number {
    return this.list.bytes + 3 * 4 * SLOT_WORDS * this.count;
  }

  /** The key's id, or 0. */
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

  /** Adds a new key behind `ownWords` zeros, and returns its id. */
  add(key: PackedKey, ownWords: number): number {
    const id = this.list.append(ownWords + key.wordCount) + ownWords;
    key.copyTo(this.list.words, id);
    if (2 * SLOT_WORDS * ++this.count > this.#slots.length) this.#grow();
    this.#place(key.hash, id);
    return id;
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

  #grow(): void {
    const old = this.#slots;
    this.#slots = new Int32Array(2 * old.length);
    for (let at = 0; at < old.length; at += SLOT_WORDS) {
      if (old[at + 1] !== 0) this.#place(old[at] as number, old[at + 1] as number);
    }
  }
}
