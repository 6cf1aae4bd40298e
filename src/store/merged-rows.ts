/**
 * Merges sorted sources into one scan. If several sources have the same key, the newest wins, and a
 * tombstone hides the older entries. Ranges that newer sources have deleted are skipped.
 */
import type { Key } from "../base/key.ts";
import type { RangeScanOptions, Row } from "./base-tree.ts";
import { firstUndeletedRange, lastUndeletedRange } from "./range-tombstones.ts";
import type { DeletedRanges, RowKeyRange } from "./range-tombstones.ts";
import { createUnreadableRow } from "./unreadable-row.ts";
import type { ValueSearch } from "./value-search.ts";

/** A cursor over the entries of one layer. `key` is undefined at the end. */
export interface LayerEntryCursor {
  readonly key: Key | undefined;
  readonly value: Uint8Array | null | undefined;
  /**
   * Goes to the first entry of the key range in the scan's direction; advance() stays inside the
   * range.
   */
  seek(span: RowKeyRange): void;
  advance(): void;
  /**
   * Keeps the current value valid across further reads. Sources whose values stay valid omit this
   * method.
   */
  keep?(): void;
  /**
   * If the current entry starts a sequence of live rows that cannot match, this may move to the
   * last of them. It does not reach `bound`, which is a key in the scan's direction.
   */
  skip?(search: ValueSearch, bound: Key | undefined): void;
  close(): void;
}

/** Observes the sequences of consecutive tombstones in a scan. */
export interface TombstoneObserver {
  /**
   * Called when the scan reaches a tombstone in `source`. It may move the scan's cursors past
   * further deleted rows.
   */
  pass(key: Key, source: LayerEntryCursor): void;
  /** Called when the scan reaches a live row, and with undefined at the end of the scan. */
  endAt(row: Key | undefined): void;
}

/** Wraps a layer's cursor and skips the entries that range deletions in newer layers cover. */
export class RangeDeletionFilter implements LayerEntryCursor {
  readonly #source: LayerEntryCursor;
  readonly #hidden: readonly DeletedRanges[];
  readonly #reverse: boolean;
  #span: RowKeyRange = { start: "", end: "" };
  /** The key range around the current key that no newer layer has deleted. */
  #gap: RowKeyRange = this.#span;

  constructor(source: LayerEntryCursor, hidden: readonly DeletedRanges[], reverse: boolean) {
    this.#source = source;
    this.#hidden = hidden;
    this.#reverse = reverse;
  }

  get key(): Key | undefined {
    return this.#source.key;
  }

  get value(): Uint8Array | null | undefined {
    return this.#source.value;
  }

  seek(span: RowKeyRange): void {
    this.#span = span;
    this.#gap = { start: "", end: "" };
    this.#source.seek(span);
    this.#skipHidden();
  }

  advance(): void {
    this.#source.advance();
    this.#skipHidden();
  }

  skip(search: ValueSearch, bound: Key | undefined): void {
    const edge = this.#reverse ? this.#gap.start : this.#gap.end;
    this.#source.skip?.(search, nearerKey(bound, edge, this.#reverse));
  }

  keep(): void {
    this.#source.keep?.();
  }

  close(): void {
    this.#source.close();
  }

  /**
   * Moves to the next entry that no newer layer's range deletion covers. Each iteration seeks past
   * a deleted range straight to an entry, so empty stretches between deleted ranges cost nothing.
   */
  #skipHidden(): void {
    for (;;) {
      const { key } = this.#source;
      if (key === undefined || keyRangeContains(this.#gap, key)) return;
      const { start, end } = this.#span;
      const gap = this.#reverse
        ? lastUndeletedRange(this.#hidden, { start, end: key + "\0" })
        : firstUndeletedRange(this.#hidden, { start: key, end });
      if (gap === undefined) return this.#source.close();
      this.#gap = gap;
      if (keyRangeContains(gap, key)) return;
      this.#source.seek(this.#reverse ? { start, end: gap.end } : { start: gap.start, end });
    }
  }
}

export function keyRangeContains(span: RowKeyRange, key: Key): boolean {
  return key >= span.start && (span.end === undefined || key < span.end);
}

/** Returns the key that a scan reaches first. Undefined stands for the end of the scan. */
function nearerKey(a: Key | undefined, b: Key | undefined, reverse: boolean): Key | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return (reverse ? a > b : a < b) ? a : b;
}

/** The rows of a merged scan. They can be iterated only once. */
export class MergedRowIterator implements IterableIterator<Row> {
  readonly #open: () => LayerEntryCursor[];
  readonly #reverse: boolean;
  readonly #where: RangeScanOptions["where"];
  readonly #stopsAtTombstone: RangeScanOptions["stopsAtTombstone"];
  readonly #search: ValueSearch | undefined;
  readonly #tombstones: TombstoneObserver | undefined;
  #left: number;
  /** Whether only one source has entries left, so that no keys have to be compared. */
  #isAlone = false;
  #sources: LayerEntryCursor[] | undefined = undefined;

  /**
   * `open` returns one cursor per layer, newest layer first, each at its first entry in the scan's
   * direction.
   */
  constructor(
    open: () => LayerEntryCursor[],
    options: RangeScanOptions,
    tombstones?: TombstoneObserver,
  ) {
    this.#open = open;
    this.#tombstones = tombstones;
    this.#reverse = options.reverse ?? false;
    this.#where = options.where;
    this.#stopsAtTombstone = options.stopsAtTombstone;
    this.#search = options.search;
    this.#left = options.limit ?? Number.POSITIVE_INFINITY;
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row, undefined> {
    if (this.#left <= 0) return this.return();
    this.#sources ??= this.#open();
    for (;;) {
      const source = this.#nearest(this.#sources);
      if (this.#search !== undefined && source?.skip !== undefined)
        source.skip(this.#search, this.#nearestOtherKey(this.#sources, source));
      if (source?.key === undefined) return this.#end();
      const { key } = source;
      let value: Uint8Array | null | undefined;
      let damage: unknown;
      try {
        ({ value } = source);
      } catch (error) {
        damage = error;
      }
      if (value === null) this.#tombstones?.pass(key, source);
      else this.#tombstones?.endAt(key);
      if (value === null && this.#stopsAtTombstone?.(key) === true) return this.#end();
      if (value && this.#where !== undefined) value = this.#ifWanted(source, value);
      // When the limit is reached, close the cursors instead of reading ahead.
      if (value !== null && --this.#left <= 0) this.return();
      else if (this.#isAlone && value !== null) source.advance();
      else this.#advancePast(this.#sources, key);
      if (value === null) continue;
      // Copy values that are in a reused read buffer, because other code may read from the tree
      // before the next call.
      if (this.#where !== undefined) for (const each of this.#sources) each.keep?.();
      if (value) return { done: false, value: [key, value] };
      if (damage !== undefined)
        return { done: false, value: createUnreadableRow(key, () => damage) };
    }
  }

  #end(): IteratorResult<Row, undefined> {
    this.#tombstones?.endAt(undefined);
    return this.return();
  }

  /** Returns a value that the caller may keep, or null if `where` rejects the row. */
  #ifWanted(source: LayerEntryCursor, value: Uint8Array): Uint8Array | null | undefined {
    try {
      if (this.#where?.(value) === false) return null;
    } catch (error) {
      // Close the cursors here, because for...of does not close an iterator that throws.
      this.return();
      throw error;
    }
    source.keep?.();
    return source.value;
  }

  /** Closes the cursors. A for...of loop calls this when it exits early. */
  return(): IteratorResult<Row, undefined> {
    this.#left = 0;
    if (this.#sources !== undefined) for (const source of this.#sources) source.close();
    this.#sources = [];
    return { done: true, value: undefined };
  }

  /** Returns the source whose key comes next in the scan. The newest source wins a tie. */
  #nearest(sources: readonly LayerEntryCursor[]): LayerEntryCursor | undefined {
    let nearest: LayerEntryCursor | undefined;
    let nearestKey: Key | undefined;
    let liveCount = 0;
    for (let at = 0; at < sources.length; at++) {
      const source = sources[at] as LayerEntryCursor;
      const { key } = source;
      if (key === undefined) continue;
      liveCount++;
      if (nearestKey !== undefined && (this.#reverse ? key <= nearestKey : key >= nearestKey))
        continue;
      nearest = source;
      nearestKey = key;
    }
    this.#isAlone = liveCount === 1;
    return nearest;
  }

  /** A source must not skip a key that another one has, because one of the two hides the other. */
  #nearestOtherKey(sources: readonly LayerEntryCursor[], own: LayerEntryCursor): Key | undefined {
    let nearest: Key | undefined;
    for (const source of sources)
      if (source !== own) nearest = nearerKey(nearest, source.key, this.#reverse);
    return nearest;
  }

  #advancePast(sources: readonly LayerEntryCursor[], key: Key): void {
    for (const source of sources) if (source.key === key) source.advance();
  }
}
