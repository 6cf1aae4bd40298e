/**
 * Checks whether everything that a transaction has read is identical in two states. If so, the
 * transaction can continue on the newer state as if it had begun there. The comparison runs in
 * short steps so that it does not block other work. Reads that the transaction makes between steps
 * are compared as well.
 */
import type { Key } from "../base/key.ts";
import type { ReadView, Row } from "../store/base-tree.ts";
import type { ReadConflict, KeyRange, ReadSet } from "./commit-history.ts";

/** The default number of rows per step, which takes 1 to 2 ms. */
const STEP_ROWS = 1_000;

export interface ReadSetComparisonInput {
  readonly keys: Iterable<Key>;
  /** The ranges that were read. More may be appended during the comparison. */
  readonly ranges: readonly KeyRange[];
  readonly before: ReadView;
  readonly after: ReadView;
  /**
   * Returns a conflict if any of `reads` was written since the state `before`. If it is given, keys
   * and ranges without writes are not compared.
   */
  readonly conflict?: (reads: ReadSet) => ReadConflict | undefined;
  /** The number of rows to compare in one step. */
  readonly stepRows?: number | undefined;
}

export class ReadSetComparison {
  readonly #reads: ReadSetComparisonInput;
  readonly #keys: Iterator<Key>;
  #nextKey: IteratorResult<Key, unknown>;
  /** The keys that were read after the comparison started. */
  #later: Key[] = [];
  /** The index of the range that is being compared. `#start` is the key at which to resume. */
  #rangeAt = 0;
  #start: Key | undefined;
  readonly #stepRows: number;
  #rowsLeft = 0;

  constructor(reads: ReadSetComparisonInput) {
    this.#reads = reads;
    this.#stepRows = reads.stepRows ?? STEP_ROWS;
    this.#keys = reads.keys[Symbol.iterator]();
    this.#nextKey = this.#keys.next();
  }

  /** Whether all reads so far have been compared. */
  get isDone(): boolean {
    const { ranges } = this.#reads;
    return !this.#hasKeys && this.#rangeAt >= ranges.length;
  }

  /** Adds a key that was read after the comparison started. */
  add(key: Key): void {
    this.#later.push(key);
  }

  /** Compares the next batch of rows, and returns the first key that differs, if any. */
  step(): Key | undefined {
    this.#rowsLeft = this.#stepRows;
    return this.#hasKeys ? this.#changedKey() : this.#changedInRanges();
  }

  get #hasKeys(): boolean {
    return this.#nextKey.done !== true || this.#later.length > 0;
  }

  #changedKey(): Key | undefined {
    const keys = this.#later.splice(0, this.#stepRows);
    while (keys.length < this.#stepRows && this.#nextKey.done !== true) {
      keys.push(this.#nextKey.value);
      this.#nextKey = this.#keys.next();
    }
    if (this.#conflict({ keys, ranges: [] }) === undefined) return undefined;
    return keys.find((key) => this.#differs(key));
  }

  #changedInRanges(): Key | undefined {
    const { ranges } = this.#reads;
    while (this.#rowsLeft > 0) {
      const range = ranges[this.#rangeAt];
      if (range === undefined) return undefined;
      const key = this.#changedIn(range);
      if (key !== undefined) return key;
    }
    return undefined;
  }

  /**
   * Compares the next rows of a range in the old and the new state, and returns a key that differs,
   * if any.
   */
  #changedIn(range: KeyRange): Key | undefined {
    this.#rowsLeft--;
    if (this.#start === undefined) {
      const conflict = this.#conflict({ keys: [], ranges: [range] });
      if (conflict === undefined) {
        this.#rangeAt++;
        return undefined;
      }
      if (conflict !== "too-old" && this.#differs(conflict.key)) return conflict.key;
    }
    const { before, after } = this.#reads;
    const start = this.#start ?? range.start;
    const limit = this.#stepRows;
    const was = [...before.range(start, range.end, { limit })];
    const is = [...after.range(start, range.end, { limit })];
    this.#rowsLeft -= was.length;
    const last = was.length < limit ? undefined : was.at(-1);
    this.#start = last && `${last[0]}\0`;
    if (last === undefined) this.#rangeAt++;
    return firstDifference(was, is);
  }

  #conflict(reads: ReadSet): ReadConflict | undefined {
    const { conflict } = this.#reads;
    return conflict === undefined ? "too-old" : conflict(reads);
  }

  #differs(key: Key): boolean {
    return !sameBytes(this.#reads.before.get(key), this.#reads.after.get(key));
  }
}

function firstDifference(was: readonly Row[], is: readonly Row[]): Key | undefined {
  for (let at = 0; at < Math.max(was.length, is.length); at++) {
    const a = was[at];
    const b = is[at];
    if (a === undefined || b === undefined) return (a ?? b)?.[0];
    if (a[0] !== b[0]) return a[0] < b[0] ? a[0] : b[0];
    if (!sameBytes(a[1], b[1])) return a[0];
  }
  return undefined;
}

export function sameBytes(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a === b || Buffer.compare(a, b) === 0;
}
