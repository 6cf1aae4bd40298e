/**
 * An append-only Int32Array that grows as needed. Index 0 is never allocated, so callers can use it
 * to mean "none".
 */
export class GrowableInt32Array {
  /** The backing array. append() may replace it, so read this field again afterwards. */
  words: Int32Array;
  length: number;

  /** Creates an empty list, or a copy of `original`. */
  constructor(original?: GrowableInt32Array) {
    this.words = original?.words.slice(0, original.length) ?? new Int32Array(16);
    this.length = original?.length ?? 1;
  }

  get bytes(): number {
    return 4 * (this.length - 1);
  }

  /** Appends `count` zeroed words and returns the position of the first. */
  append(count: number): number {
    const at = this.length;
    this.length += count;
    if (this.length > this.words.length) this.#resize(2 * this.length);
    return at;
  }

  /** Makes room for `count` more words, so that appending them copies nothing. */
  reserve(count: number): void {
    if (this.length + count > this.words.length) this.#resize(this.length + count);
  }

  #resize(capacity: number): void {
    const grown = new Int32Array(capacity);
    grown.set(this.words);
    this.words = grown;
  }
}
