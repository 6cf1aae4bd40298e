/**
 * The transaction that a function passed to transact() works on. It throws after the function has
 * returned: the shard reuses one object for all operations, so a `tx` that was kept would write
 * into a later transaction.
 */
import { CronosError } from "../../base/errors.ts";
import type { ShardTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import type { RowMergeFunction, Transaction } from "../../shard/transaction.ts";
import type { RangeScanOptions, Row } from "../../store/base-tree.ts";

export class RevocableTransaction implements Transaction {
  readonly now: ShardTimeMs;
  #inner: Transaction | undefined;

  constructor(lender: Transaction) {
    this.#inner = lender;
    this.now = lender.now;
  }

  /** Makes every later call throw CLOSED. */
  end(): void {
    this.#inner = undefined;
  }

  get #tx(): Transaction {
    if (this.#inner !== undefined) return this.#inner;
    throw new CronosError(
      "CLOSED",
      "Transaction has ended: its tx object can be used only until the function returns",
    );
  }

  get writtenBytes(): number {
    return this.#tx.writtenBytes ?? 0;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#tx.get(key);
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    return this.#tx.range(start, end, options);
  }

  put(key: Key, value: Uint8Array): void {
    this.#tx.put(key, value);
  }

  reserve(key: Key, length: number): Buffer {
    return this.#tx.reserve(key, length);
  }

  delete(key: Key): void {
    this.#tx.delete(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#tx.deleteRange(start, end);
  }

  savepoint<T>(run: () => T): T {
    return this.#tx.savepoint(run);
  }

  atCommit(run: (tx: Transaction) => void, heldBytes?: number): void {
    this.#tx.atCommit(run, heldBytes);
  }

  modify(key: Key, merge: RowMergeFunction, heldBytes?: number): void {
    this.#tx.modify(key, merge, heldBytes);
  }

  useReserve(bytes?: number): void {
    this.#tx.useReserve(bytes);
  }

  exempt(bytes: number): void {
    this.#tx.exempt(bytes);
  }

  consume(bytes: number): void {
    this.#tx.consume(bytes);
  }

  onApplied(run: () => void): void {
    this.#tx.onApplied(run);
  }

  onUndone(run: () => void): void {
    this.#tx.onUndone(run);
  }

  onDurable(run: () => void): void {
    this.#tx.onDurable(run);
  }
}
