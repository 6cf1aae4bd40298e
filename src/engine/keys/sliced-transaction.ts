/** Presents the consecutive operations of a sliced write to its model function as one transaction. */
import { assert } from "../../base/assert.ts";
import type { ClusterCapabilities } from "../../base/capabilities.ts";
import type { ShardTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { expiryFromHeader } from "../../models/keys/header.ts";
import { hiddenCollectionMarker } from "../../models/keys/hidden-collections.ts";
import type { SteppedTransaction } from "../../models/keys/hidden-collections.ts";
import { headerRowPrefix } from "../../models/keys/rows.ts";
import type { RowMergeFunction, Transaction } from "../../shard/transaction.ts";
import { ResumableView } from "../../store/resumable-view.ts";

const noBytes = new Uint8Array(0);

export class SlicedTransaction extends ResumableView implements SteppedTransaction {
  /** The row prefix of the hidden collection, once there is one. */
  hidden: Key | undefined;
  hide: ((prefix: Key) => void) | undefined = this.#hide;
  #substitute: { readonly name: Key; readonly header: Uint8Array } | undefined;
  readonly #capabilities: ClusterCapabilities;
  #tx: Transaction;
  #isMarked = false;
  #hasVisibleWrites = false;
  #hasAllowedHashIds = false;
  readonly #startedAt: number;
  #firstExpiry = Number.POSITIVE_INFINITY;

  /** `startedAt` is the wall-clock time by which keys have expired for the first slice. */
  constructor(tx: Transaction, capabilities: ClusterCapabilities, startedAt: number) {
    super(tx);
    this.#startedAt = startedAt;
    this.#tx = tx;
    this.#capabilities = capabilities;
  }

  get now(): ShardTimeMs {
    return this.#tx.now;
  }

  /** The size of the current operation's writes. */
  get writtenBytes(): number {
    return this.#tx.writtenBytes ?? 0;
  }

  get allowsHashIds(): boolean {
    const isAllowed = this.#capabilities.supports("hashIds");
    this.#hasAllowedHashIds ||= isAllowed;
    return isAllowed;
  }

  /** Whether a node of an earlier release has joined since the write chose its stored form. */
  get isFormatOutdated(): boolean {
    return this.#hasAllowedHashIds && !this.#capabilities.supports("hashIds");
  }

  /** Whether a key that the write has read has expired since the write began. */
  hasKeyExpired(now: number): boolean {
    return now >= this.#firstExpiry;
  }

  /** Notes the expiry here, because reading a header again would copy all of a large string. */
  override get(key: Key): Uint8Array | undefined {
    if (key === this.#substitute?.name) return this.#substitute.header;
    const row = super.get(key);
    const expiry = row !== undefined && key.startsWith(headerRowPrefix) ? expiryFromHeader(row) : 0;
    if (expiry > this.#startedAt) this.#firstExpiry = Math.min(this.#firstExpiry, expiry);
    return row;
  }

  substituteHeader(name: Key, header: Uint8Array): void {
    this.#substitute = { name, header };
    this.hide = undefined;
  }

  #hide(prefix: Key): void {
    assert(this.hidden === undefined, "A sliced write must have at most one hidden collection");
    this.hidden = prefix;
  }

  /** Continues in the next operation. */
  override resume(tx: Transaction): void {
    super.resume(tx);
    this.#tx = tx;
  }

  /** If so, the operation must be the last one, or be undone. */
  get hasVisibleWrites(): boolean {
    return this.#hasVisibleWrites;
  }

  unnoticed(run: () => void): void {
    const before = this.#hasVisibleWrites;
    run();
    this.#hasVisibleWrites = before;
  }

  /** Ends an operation that is not the last. */
  endSlice(): void {
    this.pause();
    if (this.hidden === undefined || this.#isMarked) return;
    this.#tx.put(hiddenCollectionMarker(this.hidden), noBytes);
    this.#isMarked = true;
  }

  /** Ends the last operation. */
  end(): void {
    if (this.hidden !== undefined && this.#isMarked)
      this.#tx.delete(hiddenCollectionMarker(this.hidden));
  }

  put(key: Key, value: Uint8Array): void {
    this.#writing(key).put(key, value);
  }

  reserve(key: Key, length: number): Buffer {
    return this.#writing(key).reserve(key, length);
  }

  delete(key: Key): void {
    this.#writing(key).delete(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#writing(start).deleteRange(start, end);
  }

  modify(key: Key, merge: RowMergeFunction): void {
    this.#writing(key).modify(key, merge);
  }

  savepoint<T>(run: () => T): T {
    return this.#tx.savepoint(run);
  }

  atCommit(run: (tx: Transaction) => void): void {
    this.#tx.atCommit(run);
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

  #writing(key: Key): Transaction {
    if (key === this.#substitute?.name) this.#substitute = undefined;
    if (this.hidden === undefined || !key.startsWith(this.hidden)) this.#hasVisibleWrites = true;
    return this.#tx;
  }
}
