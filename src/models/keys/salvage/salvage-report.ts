/**
 * Shared types and helpers for finding the recoverable contents of a collection that may have lost
 * rows.
 */
import { keyAfterPrefix } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { RdbValueElement } from "../rdb/value-elements.ts";

const PAGE_BYTES = 256 * 1024;

export interface SalvageReport {
  /** The number of elements that can be recovered. */
  readonly count: number;
  /** Whether the collection's other rows, such as indexes, agree with its elements. */
  readonly isConsistent: boolean;
  /** Descriptions of any lost data other than elements. */
  readonly losses?: readonly string[];
  /** Yields the recoverable contents. The caller may write other rows during the iteration. */
  readonly parts: () => Iterable<RdbValueElement>;
}

/**
 * Yields copies of the rows under `prefix`, with the prefix removed. It reads in pages, so that no
 * range scan is open while the caller runs.
 */
export function* rowsWithPrefix(
  view: ReadView,
  prefix: Key,
  { start = "", end }: { readonly start?: Key; readonly end?: Key | undefined } = {},
): Generator<[tail: Key, value: Buffer], void> {
  const last = end === undefined ? keyAfterPrefix(prefix) : prefix + end;
  for (let from = prefix + start, bytes = PAGE_BYTES; bytes >= PAGE_BYTES;) {
    const page: [Key, Buffer][] = [];
    bytes = 0;
    for (const [row, value] of view.range(from, last)) {
      page.push([row.slice(prefix.length), Buffer.from(value)]);
      from = `${row}\0`;
      if ((bytes += row.length + value.length) >= PAGE_BYTES) break;
    }
    yield* page;
  }
}

export function countRows(view: ReadView, prefix: Key): number {
  return countItems(view.range(prefix, keyAfterPrefix(prefix)));
}

export function countItems(items: Iterable<unknown>): number {
  let count = 0;
  for (const _ of items) count++;
  return count;
}
