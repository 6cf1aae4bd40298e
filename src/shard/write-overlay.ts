/**
 * Own writes of a transaction, laid over the view it reads: reads see them first.
 *
 * Writes are kept in order in parallel arrays (most operations write and never read back, so a put
 * costs three array pushes). Reads look through them while the writes or the reads are few; else
 * the first read that follows a write puts them into an index, which finds keys and ranges fast.
 * A write is a put (value), a delete (undefined) or a deleteRange (`ends` holds its end).
 */
import type { Key } from "../base/key.ts";
import type { Entry, ReadView } from "../store/base-tree.ts";
import { LayeredView } from "../store/layered-view.ts";
import type { Layer } from "../store/layered-view.ts";
import { WriteIndex } from "./write-index.ts";

/** Marks an entry of `ends` that is not a deleteRange. */
const single = Symbol("single key");
type End = Key | undefined | typeof single;

/** Up to so many writes a key is looked for among all of them. */
const scannedWritesMax = 32;

/** So many reads look through more writes: an index of them costs as much as dozens of looks. */
const longScansMax = 8;

/** Arrays longer than this are given back instead of being kept for the next transaction. */
const keptWritesMax = 1024;

const noLayers: readonly Layer[] = [];

/** Receives the writes in order. */
export interface WriteSink {
  put(key: Key, value: Uint8Array): void;
  delete(key: Key): void;
  deleteRange(start: Key, end: Key | undefined): void;
}

export class WriteOverlay {
  readonly #isBelowFixed: boolean;
  #keys: Key[] = [];
  #values: (Uint8Array | undefined)[] = [];
  #ends: End[] = [];
  /** The first `#indexedCount` writes, for reading. */
  #index: WriteIndex | undefined;
  #indexedCount = 0;
  #longScans = 0;
  /** Writes may be taken back one by one. */
  #isMarked = false;
  /** What the index had for the key of each write that came into it since; newest last. */
  #replaced: (Entry | undefined)[] = [];

  /** `isBelowFixed`: until clear(), it is always laid over the same rows. */
  constructor({ isBelowFixed = false } = {}) {
    this.#isBelowFixed = isBelowFixed;
  }

  /** How many writes there are. */
  get size(): number {
    return this.#keys.length;
  }

  clear(): void {
    if (this.#keys.length > keptWritesMax) {
      this.#keys = [];
      this.#values = [];
      this.#ends = [];
    } else {
      // Setting their length to 0 would free the arrays' memory, in a call out of JavaScript.
      while (this.#keys.pop() !== undefined) {
        this.#values.pop();
        this.#ends.pop();
      }
    }
    this.#forgetIndex();
    this.#isMarked = false;
    this.#longScans = 0;
  }

  /** A size that truncate() can go back to. Costs nothing for the first writes. */
  mark(): number {
    const { size } = this;
    if (size > 0) this.#isMarked = true;
    return size;
  }

  /** Forgets what was written since `size` was the mark. */
  truncate(size: number): void {
    if (size === 0) return this.clear();
    while (this.#indexedCount > size) this.#takeFromIndex();
    this.#keys.length = size;
    this.#values.length = size;
    this.#ends.length = size;
  }

  /** The value is kept, not copied. */
  put(key: Key, value: Uint8Array): void {
    this.#push(key, value, single);
  }

  delete(key: Key): void {
    this.#push(key, undefined, single);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#push(start, undefined, end);
  }

  /** Hands every write to `sink`, in order. */
  replayInto(sink: WriteSink): void {
    for (let at = 0; at < this.#keys.length; at++) {
      const key = this.#keys[at] as Key;
      const value = this.#values[at];
      const end = this.#ends[at] as End;
      if (value !== undefined) sink.put(key, value);
      else if (end === single) sink.delete(key);
      else sink.deleteRange(key, end);
    }
  }

  /** What own writes say about a key: its value, null (deleted), or undefined (nothing). */
  lookup(key: Key): Entry | undefined {
    const count = this.#keys.length;
    if (!this.#takesScan()) return this.#indexed().lookup(key);
    for (let at = count - 1; at >= 0; at--) {
      const written = this.#keys[at] as Key;
      const end = this.#ends[at] as End;
      if (end === single) {
        if (written === key) return this.#values[at] ?? null;
      } else if (key >= written && (end === undefined || key < end)) {
        return null;
      }
    }
    return undefined;
  }

  /** The own writes of now over `below`. */
  over(below: ReadView): ReadView {
    if (this.#keys.length === 0) return below;
    return new LayeredView(this.#indexed().image(), noLayers, below);
  }

  /** The same for keys in a range: often no write is in it, and then none has to be indexed. */
  overRange(below: ReadView, start: Key, end: Key | undefined): ReadView {
    if (this.#keys.length === 0) return below;
    const isAffected = (key: Key, at: number): boolean => {
      const to = this.#ends[at] as End;
      const reachesStart = to === single ? key >= start : to === undefined || to > start;
      return reachesStart && (end === undefined || key < end);
    };
    return this.#takesScan() && !this.#keys.some(isAffected) ? below : this.over(below);
  }

  /** Whether the next read looks through all writes, and not into their index. */
  #takesScan(): boolean {
    if (this.#indexedCount > 0) return false;
    return this.#keys.length <= scannedWritesMax || ++this.#longScans <= longScansMax;
  }

  #push(key: Key, value: Uint8Array | undefined, end: End): void {
    this.#keys.push(key);
    this.#values.push(value);
    this.#ends.push(end);
  }

  #indexed(): WriteIndex {
    const index = (this.#index ??= new WriteIndex(this.#isBelowFixed));
    for (; this.#indexedCount < this.#keys.length; this.#indexedCount++) {
      const key = this.#keys[this.#indexedCount] as Key;
      const end = this.#ends[this.#indexedCount] as End;
      let replaced: Entry | undefined;
      if (end === single) replaced = index.set(key, this.#values[this.#indexedCount] ?? null);
      else index.deleteRange(key, end);
      if (this.#isMarked) this.#replaced.push(replaced);
    }
    return index;
  }

  /**
   * Takes the newest write out of the index. Writes that are taken back again and again, at the end
   * of a long transaction, must not make it anew each time; what a deleted range removed is not
   * known any more, so that it is.
   */
  #takeFromIndex(): void {
    const at = this.#indexedCount - 1;
    if (this.#ends[at] !== single) return this.#forgetIndex();
    this.#index?.unset(this.#keys[at] as Key, this.#replaced.pop());
    this.#indexedCount = at;
  }

  #forgetIndex(): void {
    if (this.#index === undefined) return;
    this.#index = undefined;
    this.#indexedCount = 0;
    if (this.#isMarked) this.#replaced = [];
  }
}
