/**
 * Maps the numeric cursors of SCAN and HSCAN to positions in the key order.
 *
 * A cursor may be used any number of times, from any connection. Only the newest CURSORS_MAX are
 * kept, and none survive a restart. A scan with an unknown cursor starts over. So a completed scan
 * returns every key that existed throughout, possibly twice, which is what Redis guarantees.
 */
import type { Key } from "../../base/key.ts";

const CURSORS_MAX = 16_384;

interface ScanPosition {
  /** The row prefix of the keyspace or collection being scanned. */
  readonly of: Key;
  readonly from: Key;
}

export class ScanCursorRegistry {
  readonly #positions = new Map<number, ScanPosition>();
  #last: number;
  #step = 1;

  /** `first` must exceed every cursor from before the restart; the current Unix ms will do. */
  constructor(first: number) {
    this.#last = first;
  }

  /** Makes all future cursors equal to `remainder` modulo `step`. */
  numberFrom(remainder: number, step: number): void {
    this.#last = this.#last * step + remainder;
    this.#step = step;
  }

  /** Returns a new nonzero cursor that continues the scan of prefix `of` at `from`. */
  add(of: Key, from: Key): number {
    this.#last += this.#step;
    this.#positions.set(this.#last, { of, from });
    if (this.#positions.size > CURSORS_MAX) {
      for (const oldest of this.#positions.keys()) {
        this.#positions.delete(oldest);
        break;
      }
    }
    return this.#last;
  }

  /** Returns the cursor's position, or "" (the start) if the cursor is unknown. */
  find(cursor: number, of: Key): Key {
    const position = this.#positions.get(cursor);
    return position?.of === of ? position.from : "";
  }
}
