/** A view that remembers what it has returned, to check later whether another view returns the same. */
import type { Key } from "../../../base/key.ts";
import type { RangeScanOptions, ReadView, Row } from "../../../store/base-tree.ts";

export class RecordedReads implements ReadView {
  readonly #view: ReadView;
  readonly #checks: ((view: ReadView) => boolean)[] = [];

  constructor(view: ReadView) {
    this.#view = view;
  }

  get(key: Key): Uint8Array | undefined {
    const value = this.#view.get(key);
    const text = textOf(value);
    this.#checks.push((view) => textOf(view.get(key)) === text);
    return value;
  }

  /** If the caller stops early, the remaining rows may change. */
  *range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    const seen: { readonly key: Key; readonly text: string | undefined }[] = [];
    let isComplete = false;
    this.#checks.push((view) => {
      let count = 0;
      for (const [key, value] of view.range(start, end, options)) {
        const row = seen[count++];
        if (row?.key !== key || row.text !== textOf(value)) return false;
        if (count === seen.length && !isComplete) break;
      }
      return count === seen.length;
    });
    for (const row of this.#view.range(start, end, options)) {
      seen.push({ key: row[0], text: textOf(row[1]) });
      yield row;
    }
    isComplete = true;
  }

  areSameIn(view: ReadView): boolean {
    return this.#checks.every((isSame) => isSame(view));
  }
}

function textOf(value: Uint8Array | undefined): string | undefined {
  return value && Buffer.from(value).toString("latin1");
}
