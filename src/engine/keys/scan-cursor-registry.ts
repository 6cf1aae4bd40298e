/**
 * Maps the numeric cursors of SCAN and HSCAN to positions in the key order.
 *
 * A cursor may be used any number of times, from any connection. None survive a restart. A scan
 * with an unknown cursor starts over. So a completed scan returns every key that existed
 * throughout, possibly twice, which is what Redis guarantees.
 *
 * The newest CURSORS_MAX of each of three kinds are kept: unused cursors over keys, unused cursors
 * over elements, and used cursors. A scan has one unused cursor however long it is, so the scans in
 * the body of a loop do not make the loop start over.
 */
import type { Key } from "../../base/key.ts";
import { headerRowPrefix } from "../../models/keys/rows.ts";

const CURSORS_MAX = 16_384;

interface ScanPosition {
  /** The row prefix of the keyspace or collection being scanned. */
  readonly of: Key;
  readonly from: Key;
}

type Positions = Map<number, ScanPosition>;

export class ScanCursorRegistry {
  readonly #overKeys: Positions = new Map();
  readonly #overElements: Positions = new Map();
  /** A client uses a cursor again if it has lost the reply. */
  readonly #used: Positions = new Map();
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
    keep(this.#unusedOf(of), this.#last, { of, from });
    return this.#last;
  }

  /** Returns the cursor's position, or "" (the start) if the cursor is unknown. */
  find(cursor: number, of: Key): Key {
    const unused = this.#unusedOf(of);
    const position = unused.get(cursor) ?? this.#used.get(cursor);
    if (position?.of !== of) return "";
    if (unused.delete(cursor)) keep(this.#used, cursor, position);
    return position.from;
  }

  #unusedOf(of: Key): Positions {
    return of.startsWith(headerRowPrefix) ? this.#overKeys : this.#overElements;
  }
}

function keep(positions: Positions, cursor: number, position: ScanPosition): void {
  positions.set(cursor, position);
  const [oldest] = positions.size > CURSORS_MAX ? positions.keys() : [];
  if (oldest !== undefined) positions.delete(oldest);
}
