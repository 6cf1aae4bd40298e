/**
 * A scan that stops after a fixed number of deleted rows. Until they are flushed, those take
 * as long to read as live rows, but a loop over range() does not see them and so cannot pause.
 */
import { keyAfterPrefix } from "../base/key.ts";
import type { Key } from "../base/key.ts";
import { StepMeter } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import type { RangeScanOptions, ReadView, Row } from "./base-tree.ts";
import type { RowKeyRange } from "./range-tombstones.ts";

export const SCAN_TOMBSTONES_MAX = 2048;
/** A page of a cursor ends once its values have this size, because it is read without a pause. */
export const PAGE_BYTES_MAX = 4 * 1024 * 1024;

export class TombstoneLimitedScan {
  /** The key at which the remaining range starts, or undefined unless deleted rows stopped rows(). */
  next: Key | undefined;
  #end: Key | undefined;
  readonly #reverse: boolean;

  constructor(start: Key, end: Key | undefined, reverse = false) {
    this.next = start;
    this.#end = end;
    this.#reverse = reverse;
  }

  /** The deleted row at which rows() has stopped, if any. */
  get stoppedAt(): Key | undefined {
    return this.#reverse && this.next !== undefined ? this.#end : this.next;
  }

  /** Returns the rows up to the next stop. */
  rows(
    view: ReadView,
    limit = Number.POSITIVE_INFINITY,
    where?: RangeScanOptions["where"],
  ): Iterable<Row> {
    const start = this.next;
    if (start === undefined) return [];
    this.next = undefined;
    const reverse = this.#reverse;
    let tombstones = 0;
    const stopsAtTombstone = (key: Key): boolean => {
      if (++tombstones < SCAN_TOMBSTONES_MAX) return false;
      // Continue at the deleted row itself, so that a cursor is never longer than a key.
      this.next = reverse ? start : key;
      if (reverse) this.#end = key;
      return true;
    };
    return view.range(start, this.#end, { limit, reverse, where, stopsAtTombstone });
  }

  *firstRow(view: ReadView): Steps<Row | undefined> {
    for (;;) {
      const [row] = this.rows(view, 1);
      if (this.next === undefined) return row;
      yield;
    }
  }
}

/**
 * Reads up to `limit` rows with a prefix. The positions `from` and `next` do not include the prefix.
 * A page can be short or empty although `next` is set.
 */
export function readRowPage(
  view: ReadView,
  prefix: Key,
  { from, limit }: { readonly from: Key; readonly limit: number },
): { readonly rows: readonly Row[]; readonly next: Key | undefined } {
  const scan = new TombstoneLimitedScan(prefix + from, keyAfterPrefix(prefix));
  const rows: Row[] = [];
  let bytes = 0;
  for (const row of scan.rows(view, limit + 1)) {
    if (rows.length === limit || bytes >= PAGE_BYTES_MAX)
      return { rows, next: row[0].slice(prefix.length) };
    rows.push(row);
    bytes += row[1].length;
  }
  return { rows, next: scan.next?.slice(prefix.length) };
}

/** A stop counts as this many rows, after which the consumers of a scan consider a pause. */
const ITEMS_PER_STOP = 256;

/** Works like view.range(). Among many deleted rows it yields undefined, so that a loop can pause. */
export function rangeWithStops(
  view: ReadView,
  { start, end }: RowKeyRange,
  options: Pick<RangeScanOptions, "reverse" | "limit" | "where"> = {},
): Iterable<Row | undefined> {
  return new RowsWithStops(new TombstoneLimitedScan(start, end, options.reverse), view, options);
}

/** Collects the few items of a scan with stops, and ends a step at each stop. */
export function* withoutStops<T>(items: Iterable<T | undefined>): Steps<T[]> {
  const meter = new StepMeter();
  const found: T[] = [];
  for (const item of items) {
    if (item !== undefined) found.push(item);
    else if (meter.add(0)) yield;
  }
  return found;
}

/** Maps the items of a scan with stops, and ends a step at each stop and after many items. */
export function* mapWithoutStops<T, R>(
  items: Iterable<T | undefined>,
  map: (item: T) => R,
): Steps<R[]> {
  const meter = new StepMeter();
  const results: R[] = [];
  for (const item of items) {
    if (item !== undefined) results.push(map(item));
    if (meter.add(0)) yield;
  }
  return results;
}

/** Runs steps inside of a scan with stops, whose consumer then sees each step as a stop. */
export function* stepsAsStops<T>(steps: Steps<T>): Generator<undefined, T> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    for (let item = 0; item < ITEMS_PER_STOP; item++) yield undefined;
  }
}

/** This is a class, because a generator would slow down each row. */
class RowsWithStops implements IterableIterator<Row | undefined> {
  readonly #scan: TombstoneLimitedScan;
  readonly #view: ReadView;
  readonly #where: RangeScanOptions["where"];
  #left: number;
  #rows: Iterator<Row> | undefined;
  #stopItems = 0;

  constructor(scan: TombstoneLimitedScan, view: ReadView, { limit, where }: RangeScanOptions) {
    this.#scan = scan;
    this.#view = view;
    this.#where = where;
    this.#left = limit ?? Number.POSITIVE_INFINITY;
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row | undefined> {
    if (this.#stopItems === 0) {
      this.#rows ??= this.#scan.rows(this.#view, this.#left, this.#where)[Symbol.iterator]();
      const step = this.#rows.next();
      if (step.done !== true) this.#left--;
      if (step.done !== true || this.#scan.next === undefined) return step;
      this.#rows = undefined;
      this.#stopItems = ITEMS_PER_STOP;
    }
    this.#stopItems--;
    return { done: false, value: undefined };
  }

  return(): IteratorResult<Row | undefined> {
    this.#rows?.return?.();
    return { done: true, value: undefined };
  }
}
