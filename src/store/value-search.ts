/**
 * The state of a scan that looks for one value. Creating the key and the value of a row costs far
 * more than comparing its bytes, so a memtable leaves out rows that cannot match.
 *
 * The scan still returns rows that do not match, and the caller must compare each one. A sequence
 * of omitted rows is short and ends with a returned row, so the caller can pause there.
 */

/** The longest sequence of omitted rows. It is the number of items in a step (base/steps.ts). */
export const SKIPPED_ROWS_MAX = 256;
/** Values usually differ near an end, and the caller compares the middle faster in native code. */
const END_BYTES = 8;

export class ValueSearch {
  readonly value: Uint8Array;
  /**
   * The number of rows that were left out. Below the writes of a transaction, it can include rows
   * that those replace, and rows that are read ahead.
   */
  skipped = 0;

  constructor(value: Uint8Array) {
    this.value = value;
  }

  /** Returns `skipped`, and starts a new count. */
  takeSkipped(): number {
    const { skipped } = this;
    this.skipped = 0;
    return skipped;
  }

  /** Returns false if the bytes at `offset`, as many as the value has, are known to differ. */
  mayBeAt(bytes: Uint8Array, offset: number): boolean {
    const { value } = this;
    const count = Math.min(END_BYTES, (value.length + 1) >> 1);
    for (let front = 0, back = value.length - 1; front < count; front++, back--) {
      if (bytes[offset + back] !== value[back]) return false;
      if (bytes[offset + front] !== value[front]) return false;
    }
    return true;
  }

  matches(value: Uint8Array): boolean {
    if (value.length !== this.value.length || !this.mayBeAt(value, 0)) return false;
    return value.length <= 2 * END_BYTES || Buffer.compare(value, this.value) === 0;
  }
}
