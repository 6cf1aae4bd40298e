/**
 * Whether two states show the same of what a transaction read: then it may go on with the newer one
 * as if it had begun there. Looks at so few rows in a step that others go on meanwhile, the
 * transaction, too: what it reads between steps is compared as well.
 */
import type { Key } from "../base/key.ts";
import type { ReadView, Row } from "../store/base-tree.ts";
import type { Conflict, KeyRange, ReadSet } from "./commit-history.ts";

/** By default: a millisecond or two. */
const STEP_ROWS = 1_000;

export interface ComparedReads {
  readonly keys: Iterable<Key>;
  /** May grow meanwhile, at its end. */
  readonly ranges: readonly KeyRange[];
  readonly before: ReadView;
  readonly after: ReadView;
  /** What was written since `before`, if that is known: all else need not be compared. */
  readonly conflict?: (reads: ReadSet) => Conflict | undefined;
  /** Rows compared in one step. */
  readonly stepRows?: number | undefined;
}

export class ReadComparison {
  readonly #reads: ComparedReads;
  readonly #keys: Iterator<Key>;
  #nextKey: IteratorResult<Key, unknown>;
  /** Keys that were read meanwhile. */
  #later: Key[] = [];
  /** The range that is being compared, and from where on. */
  #rangeAt = 0;
  #start: Key | undefined;
  readonly #stepRows: number;
  #rowsLeft = 0;

  constructor(reads: ComparedReads) {
    this.#reads = reads;
    this.#stepRows = reads.stepRows ?? STEP_ROWS;
    this.#keys = reads.keys[Symbol.iterator]();
    this.#nextKey = this.#keys.next();
  }

  /** Everything that was read until now has been compared. */
  get isDone(): boolean {
    const { ranges } = this.#reads;
    return !this.#hasKeys && this.#rangeAt >= ranges.length;
  }

  /** A key was read meanwhile. */
  add(key: Key): void {
    this.#later.push(key);
  }

  /** Compares some more; returns the first key that is not the same in both states. */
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

  /** Compares a range, or the next part of it. */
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

  #conflict(reads: ReadSet): Conflict | undefined {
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
