/**
 * Sums over the rows of a prefix, kept in memory from the first time that somebody asks for them.
 * The rows are read in slices while they change:
 *
 *   counted | not read yet
 *           next
 *
 * A change before `next` is counted when it is applied; one behind it is met by a later slice.
 * Invariant: the sums are those of the tip's rows before `next`. The owner throws the tally away
 * when the tip rolls back.
 */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { prefixEnd } from "./rows.ts";

/** Rows of a slice: about a millisecond. */
const SLICE_ROWS = 1024;

/** 1: the item is there now; -1: it is gone. */
export type Sign = 1 | -1;

export interface Sums<Item> {
  count(item: Item, sign: Sign): void;
}

export class RowTally<Item, Kept extends Sums<Item>> {
  readonly sums: Kept;
  readonly #end: Key;
  readonly #itemOf: (row: Row) => Item;
  /** Undefined: all rows are counted. */
  #next: Key | undefined;

  constructor(prefix: Key, itemOf: (row: Row) => Item, sums: Kept) {
    this.sums = sums;
    this.#next = prefix;
    this.#end = prefixEnd(prefix);
    this.#itemOf = itemOf;
  }

  get isComplete(): boolean {
    return this.#next === undefined;
  }

  /** Counts the next slice of rows. */
  readOn(tip: ReadView): void {
    if (this.#next === undefined) return;
    let rows = 0;
    for (const row of tip.range(this.#next, this.#end, { limit: SLICE_ROWS })) {
      this.sums.count(this.#itemOf(row), 1);
      this.#next = `${row[0]}\0`;
      rows++;
    }
    if (rows < SLICE_ROWS) this.#next = undefined;
  }

  /** The operation adds a row, or removes one. */
  changed(tx: Transaction, row: { readonly key: Key; readonly item: Item }, sign: Sign): void {
    tx.onApplied(() => {
      if (this.#next === undefined || row.key < this.#next) this.sums.count(row.item, sign);
    });
  }
}
