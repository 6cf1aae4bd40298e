/** A view that reports each row that it returns. */
import type { Key } from "../base/key.ts";
import type { RangeScanOptions, ReadView, Row } from "../store/base-tree.ts";
import type { OperationObserver } from "./transaction.ts";

export class ObservedView implements ReadView {
  readonly observer: OperationObserver;
  readonly #view: ReadView;

  constructor(view: ReadView, observer: OperationObserver) {
    this.observer = observer;
    this.#view = view;
  }

  get(key: Key): Uint8Array | undefined {
    const value = this.#view.get(key);
    if (value !== undefined) this.observer.found(key);
    return value;
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    return new ObservedRows(this.#view.range(start, end, options), this.observer);
  }
}

/** A generator would cost half as much as the scan itself. */
class ObservedRows implements IterableIterator<Row> {
  readonly #rows: Iterator<Row>;
  readonly #observer: OperationObserver;

  constructor(rows: Iterable<Row>, observer: OperationObserver) {
    this.#rows = rows[Symbol.iterator]();
    this.#observer = observer;
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row, undefined> {
    const step = this.#rows.next();
    if (step.done !== true) this.#observer.found(step.value[0]);
    return step;
  }

  return(): IteratorResult<Row, undefined> {
    this.#rows.return?.();
    return { done: true, value: undefined };
  }
}
