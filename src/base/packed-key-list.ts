/**
 * A list of keys whose bytes are outside of the JavaScript heap. A million strings that live for
 * seconds would be copied and marked by each garbage collection, which holds the thread.
 */
import { decodeLatin1 } from "./buffer-view.ts";
import type { Key } from "./key.ts";

/** What an array of keys and a PackedKeyList have in common. */
export interface KeyList {
  readonly length: number;
  /** `index` must not be negative. */
  at(index: number): Key | undefined;
}

export class PackedKeyList implements KeyList {
  #length = 0;
  #bytes = Buffer.alloc(0);
  /** The offset of each key in #bytes, followed by the end of the last key. */
  #offsets = new Uint32Array(8);

  get length(): number {
    return this.#length;
  }

  /** Appends a copy of `key`. */
  push(key: Uint8Array): void {
    const start = this.#offsets[this.#length] as number;
    const end = start + key.length;
    if (end > this.#bytes.length) {
      const bytes = Buffer.allocUnsafe(Math.max(end, 2 * this.#bytes.length));
      this.#bytes.copy(bytes, 0, 0, start);
      this.#bytes = bytes;
    }
    if (++this.#length === this.#offsets.length) {
      const offsets = new Uint32Array(2 * this.#length);
      offsets.set(this.#offsets);
      this.#offsets = offsets;
    }
    this.#bytes.set(key, start);
    this.#offsets[this.#length] = end;
  }

  at(index: number): Key | undefined {
    if (index >= this.#length) return undefined;
    const offsets = this.#offsets;
    return decodeLatin1(this.#bytes, offsets[index] as number, offsets[index + 1] as number);
  }
}
