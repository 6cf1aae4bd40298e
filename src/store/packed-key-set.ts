/** A set of row keys in typed arrays. Unlike a large Set, it costs the garbage collector nothing. */
import type { Key } from "../base/key.ts";
import { KeyHashTable } from "./memtable/key-hash-table.ts";
import { packKey } from "./packed-key.ts";

export class PackedKeySet {
  readonly #table = new KeyHashTable();

  has(key: Key): boolean {
    return this.#table.find(packKey(key)) !== 0;
  }

  add(key: Key): void {
    const packed = packKey(key);
    // The word before each key keeps its id from being 0, which means that it is missing.
    if (this.#table.find(packed) === 0) this.#table.add(packed, 1);
  }
}
