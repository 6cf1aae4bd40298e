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

  *range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    for (const row of this.#view.range(start, end, options)) {
      this.observer.found(row[0]);
      yield row;
    }
  }
}
