/**
 * A view whose scans survive a pause. The views of a store are valid only for one tick of the event
 * loop, so pause() closes the open scans, and each continues after its last row in the view that
 * resume() supplies. The caller must ensure that both views have the same rows.
 */
import type { Key } from "../base/key.ts";
import type { RangeScanOptions, ReadView, Row } from "./base-tree.ts";

export class ResumableView implements ReadView {
  #view: ReadView;
  /** The scans that have a cursor in the underlying view. */
  readonly #open: ResumableScan[] = [];

  constructor(view: ReadView) {
    this.#view = view;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#view.get(key);
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    return new ResumableScan(this, { start, end }, options);
  }

  pause(): void {
    for (let scan = this.#open.pop(); scan !== undefined; scan = this.#open.pop()) scan.pause();
  }

  resume(view: ReadView): void {
    this.#view = view;
  }

  /** Opens a cursor for a scan, and closes it at the next pause(). */
  openCursor(scan: ResumableScan, { start, end }: Bounds, options: RangeScanOptions) {
    this.#open.push(scan);
    return this.#view.range(start, end, options)[Symbol.iterator]();
  }
}

interface Bounds {
  readonly start: Key;
  readonly end: Key | undefined;
}

const finished: IteratorResult<Row, undefined> = { done: true, value: undefined };

class ResumableScan implements IterableIterator<Row> {
  readonly #view: ResumableView;
  readonly #bounds: Bounds;
  readonly #options: RangeScanOptions;
  #cursor: Iterator<Row> | undefined;
  #last: Key | undefined;
  #count = 0;
  #isOver = false;

  constructor(view: ResumableView, bounds: Bounds, options: RangeScanOptions) {
    this.#view = view;
    this.#bounds = bounds;
    this.#options = options;
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row, undefined> {
    if (this.#isOver || this.#count === this.#options.limit) return this.return();
    const step = (this.#cursor ??= this.#open()).next();
    if (step.done === true) return this.return();
    this.#last = step.value[0];
    this.#count++;
    return step;
  }

  return(): IteratorResult<Row, undefined> {
    this.#isOver = true;
    this.pause();
    return finished;
  }

  pause(): void {
    this.#cursor?.return?.();
    this.#cursor = undefined;
  }

  #open(): Iterator<Row> {
    const last = this.#last;
    const options = this.#options;
    if (last === undefined) return this.#view.openCursor(this, this.#bounds, options);
    const { start, end } = this.#bounds;
    const rest = options.reverse === true ? { start, end: last } : { start: `${last}\0`, end };
    // The limit is left as it is, because next() counts the rows of all cursors.
    return this.#view.openCursor(this, rest, options);
  }
}
