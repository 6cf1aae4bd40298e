/**
 * The transaction in which a synchronous operation runs. A shard reuses one object for all
 * operations, each from begin() to finish() or undo(). Writes are encoded directly into the open
 * batch's arena, which becomes the log record, and row values are views of those bytes. An overlay
 * buffers the rows until the operation has succeeded.
 *
 * Each write is validated when it is made, because a failure in finish() could not be undone.
 */
import { assert, AssertionError } from "../base/assert.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import type { ShardTimeMs } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import { MUTATION_OVERHEAD_BYTES_MAX } from "../log/mutation-arena.ts";
import type { ArenaSavepoint, MutationArena } from "../log/mutation-arena.ts";
import type { RangeScanOptions, ReadView, Row } from "../store/base-tree.ts";
import { checkRowKey } from "../store/store.ts";
import { isSpaceFreedByWrites } from "./frees-space.ts";
import { ObservedView } from "./observed-view.ts";
import type { OperationObserver, RowMergeFunction, Transaction } from "./transaction.ts";
import type { WriteSink } from "./write-overlay.ts";
import { WriteOverlay } from "./write-overlay.ts";

type Hooks = readonly (() => void)[];
const noHooks: Hooks = [];

export class OperationTransaction implements Transaction {
  readonly #overlay = new WriteOverlay({ isBelowFixed: true });
  readonly #tip: ReadView;
  readonly #bytesMax: number;
  readonly #stamp: () => Uint8Array;
  /** The tip, while observed() is running. */
  #observed: ObservedView | undefined;
  #arena: MutationArena | undefined;
  #mark: ArenaSavepoint | undefined;
  #startBytes = 0;
  #now = 0 as ShardTimeMs;
  #applied: (() => void)[] | undefined;
  #durable: (() => void)[] | undefined;
  #undone: (() => void)[] | undefined;
  /** An error that fails the operation even if its function returns normally. */
  #failure: unknown;
  #reserveBytes = 0;

  /**
   * Operations read from `tip` (the newest state) and may write `bytesMax` encoded bytes. `stamp`
   * returns the commit stamp of the running operation.
   */
  constructor(tip: ReadView, bytesMax: number, stamp: () => Uint8Array) {
    this.#tip = tip;
    this.#bytesMax = bytesMax;
    this.#stamp = stamp;
  }

  get running(): boolean {
    return this.#arena !== undefined;
  }

  /**
   * Starts an operation. Its writes are encoded into `arena`, the buffer of the next log record.
   */
  begin(arena: MutationArena, now: ShardTimeMs): void {
    this.#arena = arena;
    this.#mark = arena.mark();
    this.#startBytes = arena.byteLength;
    this.#now = now;
    this.#reserveBytes = 0;
  }

  /** Makes the running operation fail at its end, unless it throws by itself. */
  fail(failure: unknown): void {
    this.#running();
    this.#failure ??= failure;
  }

  /** Throws the error that was passed to fail(), if any. */
  checkEnd(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Whether the running operation frees space, and is therefore allowed on a full disk. */
  get freesSpace(): boolean {
    return isSpaceFreedByWrites((sink) => this.peek(sink), this.#tip, this.#reserveBytes);
  }

  get hasWrites(): boolean {
    return this.#overlay.size > 0;
  }

  /** Sends the writes of the running operation to `sink`, in order, without ending it. */
  peek(sink: WriteSink): void {
    this.#overlay.replayInto(sink);
  }

  /** Completes the operation and sends its writes to `sink`. Returns whether there were any. */
  finish(sink: WriteSink): boolean {
    const wrote = this.#overlay.size > 0;
    if (wrote) {
      this.#overlay.replayInto(sink);
      this.#overlay.clear();
    }
    this.#arena = undefined;
    this.#undone = undefined;
    return wrote;
  }

  /** Discards the operation's writes and runs its onUndone hooks. */
  undo(): void {
    this.#running().rewind(this.#mark as ArenaSavepoint);
    this.#overlay.clear();
    this.#arena = undefined;
    this.#failure = undefined;
    this.#applied = undefined;
    this.#durable = undefined;
    const undone = this.#undone;
    this.#undone = undefined;
    if (undone !== undefined) for (const hook of undone.toReversed()) hook();
  }

  savepoint<T>(run: () => T): T {
    const arena = this.#running();
    const writes = this.#overlay.mark();
    const mark = writes === 0 ? (this.#mark as ArenaSavepoint) : arena.mark();
    const applied = this.#applied?.length ?? 0;
    const durable = this.#durable?.length ?? 0;
    const undone = this.#undone?.length ?? 0;
    try {
      return run();
    } catch (error) {
      if (isInternalError(error)) this.fail(error);
      arena.rewind(mark);
      this.#overlay.truncate(writes);
      this.#applied?.splice(applied);
      this.#durable?.splice(durable);
      const hooks = this.#undone?.splice(undone) ?? noHooks;
      for (const hook of hooks.toReversed()) hook();
      throw error;
    }
  }

  observed<T>(observer: OperationObserver, run: () => T): T {
    this.#observed = new ObservedView(this.#tip, observer);
    try {
      return run();
    } finally {
      this.#observed = undefined;
    }
  }

  takeAppliedHooks(): Hooks {
    const hooks = this.#applied ?? noHooks;
    this.#applied = undefined;
    return hooks;
  }

  takeDurableHooks(): Hooks {
    const hooks = this.#durable ?? noHooks;
    this.#durable = undefined;
    return hooks;
  }

  get now(): ShardTimeMs {
    this.#running();
    return this.#now;
  }

  get(key: Key): Uint8Array | undefined {
    this.#running();
    const own = this.#overlay.lookup(key);
    return own === undefined ? (this.#observed ?? this.#tip).get(key) : (own ?? undefined);
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    this.#running();
    const below = this.#observed ?? this.#tip;
    return this.#overlay.overRange(below, start, end).range(start, end, options);
  }

  put(key: Key, value: Uint8Array): void {
    checkRowKey(key);
    this.#overlay.put(key, this.#writing(key.length + value.length).put(key, value));
  }

  reserve(key: Key, length: number): Buffer {
    checkRowKey(key);
    const bytes = this.#writing(key.length + length).reserve(key, length);
    this.#overlay.put(key, bytes);
    return bytes;
  }

  delete(key: Key): void {
    this.#writing(key.length).delete(key);
    this.#overlay.delete(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.#writing(start.length + (end?.length ?? 0)).deleteRange(start, end);
    this.#overlay.deleteRange(start, end);
  }

  atCommit(run: (tx: Transaction) => void): void {
    run(this);
  }

  modify(key: Key, merge: RowMergeFunction): void {
    const before = this.get(key);
    const after = merge(before, this.#stamp);
    if (after === before) return;
    if (after === undefined) this.delete(key);
    else this.put(key, after);
  }

  useReserve(bytes = Number.POSITIVE_INFINITY): void {
    this.#reserveBytes += bytes;
  }

  onApplied(run: () => void): void {
    this.#running();
    (this.#applied ??= []).push(run);
  }

  onUndone(run: () => void): void {
    this.#running();
    (this.#undone ??= []).push(run);
  }

  onDurable(run: () => void): void {
    this.#running();
    (this.#durable ??= []).push(run);
  }

  #running(): MutationArena {
    assert(this.#arena !== undefined, "A transaction must not be used after its operation ended");
    return this.#arena;
  }

  /**
   * Returns the log record buffer for a write of `bytes`. Throws before allocating if the
   * operation's size limit would be exceeded.
   */
  #writing(bytes: number): MutationArena {
    const arena = this.#running();
    const after = arena.byteLength - this.#startBytes + bytes + MUTATION_OVERHEAD_BYTES_MAX;
    if (after <= this.#bytesMax) return arena;
    // A record holds twice the usual limit, including the earlier operations of its batch.
    const bytesMax = Math.min(
      Math.floor(this.#bytesMax * (this.#observed?.observer.factor ?? 1)),
      Math.max(this.#bytesMax, 2 * this.#bytesMax - this.#startBytes),
    );
    // Use `!(a <= b)` rather than `a > b` to reject NaN too. A value without a length produces NaN,
    // and would corrupt the batch.
    if (!(after <= bytesMax)) throw invalidWriteSizeError(after, bytesMax);
    return arena;
  }
}

/**
 * Returns the error for a write that brings a transaction to `bytes`, which is too large or NaN.
 */
export function invalidWriteSizeError(bytes: number, bytesMax: number): CronosError {
  if (Number.isNaN(bytes)) {
    return new CronosError("INVALID_ARGUMENT", "Value must be bytes: it has no length");
  }
  return new CronosError(
    "TOO_LARGE",
    `Transaction must write at most ${bytesMax} bytes: it writes ${bytes} or more; ` +
      "change fewer keys, elements or documents at a time",
    { details: { bytes, bytesMax } },
  );
}

/** Returns whether the error is internal, in which case the in-memory state cannot be trusted. */
export function isInternalError(error: unknown): boolean {
  return error instanceof AssertionError || (isCronosError(error) && error.kind === "internal");
}
