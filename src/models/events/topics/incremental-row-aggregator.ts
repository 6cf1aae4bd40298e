/**
 * Maintains in-memory sums over the rows with a key prefix, starting when they are first requested.
 * The rows are scanned in slices while they keep changing:
 *
 *   counted | not read yet
 *           next
 *
 * A change before `next` is counted when it is applied; a later slice sees any change after `next`.
 * Invariant: the sums cover exactly the rows before `next` in the tip (the newest state). The owner
 * discards the tally after a rollback.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { prefixUpperBound } from "./rows.ts";

/** The number of rows that one readNextSlice() call reads (about a millisecond of work). */
const SLICE_ROWS = 1024;

/** The direction of a change: 1 if an item was added, and -1 if it was removed. */
export type AddOrRemoveSign = 1 | -1;

export interface RowSumAccumulator<Item> {
  count(item: Item, sign: AddOrRemoveSign): void;
}

export class IncrementalRowAggregator<Item, Kept extends RowSumAccumulator<Item>> {
  readonly sums: Kept;
  readonly #end: Key;
  readonly #itemOf: (row: Row) => Item;
  /** The key at which the scan continues, or undefined once all rows are counted. */
  #next: Key | undefined;

  constructor(prefix: Key, itemOf: (row: Row) => Item, sums: Kept) {
    this.sums = sums;
    this.#next = prefix;
    this.#end = prefixUpperBound(prefix);
    this.#itemOf = itemOf;
  }

  get isComplete(): boolean {
    return this.#next === undefined;
  }

  /** Adds up to SLICE_ROWS more rows to the sums. `tip` must be the shard's newest state. */
  readNextSlice(tip: ReadView): void {
    if (this.#next === undefined) return;
    let rows = 0;
    const endsSlice = (key: Key): boolean => {
      this.#next = `${key}\0`;
      return ++rows >= SLICE_ROWS;
    };
    const options = { limit: SLICE_ROWS, stopsAtTombstone: endsSlice };
    for (const row of tip.range(this.#next, this.#end, options)) {
      this.sums.count(this.#itemOf(row), 1);
      if (endsSlice(row[0])) break;
    }
    if (rows < SLICE_ROWS) this.#next = undefined;
  }

  /** Records that the operation adds or removes a row. */
  changed(
    tx: Transaction,
    row: { readonly key: Key; readonly item: Item },
    sign: AddOrRemoveSign,
  ): void {
    tx.onApplied(() => {
      if (this.#next === undefined || row.key < this.#next) this.sums.count(row.item, sign);
    });
  }
}
