/**
 * A bitmap of the occupied slots of the timing wheel, with which it skips 32 empty slots per step.
 */
export class WheelSlotBitmap {
  readonly #words: Uint32Array;

  constructor(slots: number) {
    this.#words = new Uint32Array(Math.ceil(slots / 32));
  }

  set(slot: number): void {
    this.#words[slot >>> 5] = this.#word(slot >>> 5) | (1 << (slot & 31));
  }

  clear(slot: number): void {
    this.#words[slot >>> 5] = this.#word(slot >>> 5) & ~(1 << (slot & 31));
  }

  /** Returns the first occupied slot in [from, to), or -1 if there is none. */
  first(from: number, to: number): number {
    if (from >= to) return -1;
    const lastWord = (to - 1) >>> 5;
    let bits = this.#word(from >>> 5) & (-1 << (from & 31));
    for (let word = from >>> 5; ; bits = this.#word(++word)) {
      if (bits !== 0) {
        const slot = word * 32 + 31 - Math.clz32(bits & -bits);
        return slot < to ? slot : -1;
      }
      if (word >= lastWord) return -1;
    }
  }

  #word(at: number): number {
    return this.#words[at] ?? 0;
  }
}
