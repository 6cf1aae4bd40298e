/**
 * The transaction in which a synchronous operation runs. A shard reuses one object for all
 * operations, each from begin() to finish() or undo(). Writes are encoded directly into the open
 * batch's arena, which becomes the log record, and row values are views of those bytes. An overlay
 * buffers the rows until the operation has succeeded.
 *
 * Each write is validated when it is made, because a failure in finish() could not be undone.
 */
import { assert, AssertionError } from "../base/assert.ts";
import { isCronosError } from "../base/errors.ts";
import type { ShardTimeMs } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import { MUTATION_OVERHEAD_BYTES_MAX } from "../log/mutation-arena.ts";
import type { ArenaSavepoint, MutationArena } from "../log/mutation-arena.ts";
import type { RangeScanOptions, ReadView, Row } from "../store/base-tree.ts";
import { LayeredView } from "../store/layered-view.ts";
import type { Memtable } from "../store/memtable.ts";
import { checkRowKey } from "../store/store.ts";
import { isSpaceFreedByWrites, netAddedBytes } from "./frees-space.ts";
import { ObservedView } from "./observed-view.ts";
import { exemptBytesOfDeletion, RemovalAllowance } from "./removal-allowance.ts";
import { addEarlierWrites, replayWantedWrites } from "./staged-writes.ts";
import type { StagedWrites } from "./staged-writes.ts";
import type { OperationObserver, RowMergeFunction, Transaction } from "./transaction.ts";
import { BOOKKEEPING_BYTES } from "./write-usage.ts";
import type { UsageByShard } from "./write-usage.ts";
import type { WriteObserver, WriteSink } from "./write-overlay.ts";
import { WriteOverlay } from "./write-overlay.ts";

type Hooks = readonly (() => void)[];
const noHooks: Hooks = [];

/** Thrown by applyStaged() if the log record has other writes. The shard then starts a new one. */
export class RecordNotEmptyError extends Error {}

export class OperationTransaction implements Transaction {
  /** The sum of the calls of consume(), or undefined if there was none. */
  consumedBytes: number | undefined;
  /** The parts that other shards have prepared, if the operation decides their transaction. */
  preparedUsage: UsageByShard | undefined;
  /** Only the operations that a shard applies may exceed their limit. */
  allowance = new RemovalAllowance();
  /** The writes, or those that follow the staged ones. */
  #overlay = new WriteOverlay({ isBelowFixed: true });
  readonly #tip: ReadView;
  /** The rows under `#overlay`: the tip, with the staged writes and those before them. */
  #below: ReadView;
  #staged: { readonly earlier: WriteOverlay; readonly writes: StagedWrites } | undefined;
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
  #mayFillRecord = false;

  /**
   * Operations read from `tip` (the newest state) and may write `bytesMax` encoded bytes. `stamp`
   * returns the commit stamp of the running operation.
   */
  constructor(tip: ReadView, bytesMax: number, stamp: () => Uint8Array) {
    this.#tip = tip;
    this.#below = tip;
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
    this.#mayFillRecord = false;
    this.allowance.reset();
    this.consumedBytes = undefined;
    this.preparedUsage = undefined;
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

  /**
   * Whether the running operation frees space or consumes, and is therefore allowed on a full disk
   * that has `consumerRoomBytes` left for consumers.
   */
  freesSpace(consumerRoomBytes: number): boolean {
    const { consumedBytes } = this;
    const consumed = consumedBytes === undefined ? 0 : consumedBytes + BOOKKEEPING_BYTES;
    const allowed = this.#reserveBytes + Math.min(consumed, consumerRoomBytes);
    return isSpaceFreedByWrites((sink) => this.peek(sink), this.#tip, allowed);
  }

  get netAddedBytes(): number {
    return netAddedBytes((sink) => this.peek(sink), this.#tip);
  }

  get hasWrites(): boolean {
    return this.#overlay.size > 0 || this.#staged !== undefined;
  }

  get writtenBytes(): number {
    return this.#running().byteLength - this.#startBytes;
  }

  /** The maximum of `writtenBytes` for the running operation, without its exempt writes. */
  get bytesMax(): number {
    // A record holds twice the usual limit, including the earlier operations of its batch.
    const factor = this.#mayFillRecord ? 2 : (this.#observed?.observer.factor ?? 1);
    return Math.min(
      Math.floor(this.#bytesMax * factor),
      Math.max(this.#bytesMax, 2 * this.#bytesMax - this.#startBytes),
    );
  }

  hasWritten(key: Key): boolean {
    return this.#overlay.lookup(key) !== undefined;
  }

  get staged(): StagedWrites | undefined {
    return this.#staged?.writes;
  }

  /** Sends the writes of the running operation to `sink`, in order, without ending it. */
  peek(sink: WriteSink): void {
    this.#staged?.earlier.replayInto(sink);
    this.#staged?.writes.list.replayInto(sink);
    this.#overlay.replayInto(sink);
  }

  /** Works like peek(), but may leave out the staged writes that the observer does not want. */
  showTo(observer: WriteObserver): void {
    if (this.#staged !== undefined) {
      this.#staged.earlier.replayInto(observer);
      replayWantedWrites(this.#staged.writes, observer);
    }
    this.#overlay.replayInto(observer);
  }

  /** Works like peek(), but leaves out the staged writes. */
  peekUnstaged(sink: WriteSink): void {
    this.#staged?.earlier.replayInto(sink);
    this.#overlay.replayInto(sink);
  }

  /**
   * Completes the operation and sends its writes to `sink`. Returns whether there were any. If
   * `stack` is given, it first receives the staged writes, with those before them, as a memtable.
   */
  finish(sink: WriteSink, stack?: (memtable: Memtable) => void): boolean {
    const wrote = this.hasWrites;
    const staged = this.#staged;
    if (staged !== undefined && stack !== undefined) {
      addEarlierWrites(staged.writes, staged.earlier);
      stack(staged.writes.memtable);
      this.#overlay.replayInto(sink);
    } else if (wrote) this.peek(sink);
    this.#dropStaged();
    if (wrote) this.#overlay.clear();
    this.#arena = undefined;
    this.#undone = undefined;
    return wrote;
  }

  /** Discards the operation's writes and runs its onUndone hooks. */
  undo(): void {
    this.#running().rewind(this.#mark as ArenaSavepoint);
    this.#dropStaged();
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
    const rollBack = this.mark();
    try {
      return run();
    } catch (error) {
      if (isInternalError(error)) this.fail(error);
      rollBack();
      throw error;
    }
  }

  /** Returns a function that discards the writes and hooks from now on. */
  mark(): () => void {
    const arena = this.#running();
    const writes = this.#overlay.mark();
    const mark = this.hasWrites ? arena.mark() : (this.#mark as ArenaSavepoint);
    const staged = this.#staged;
    const { consumedBytes } = this;
    const { exemptBytes } = this.allowance;
    const applied = this.#applied?.length ?? 0;
    const durable = this.#durable?.length ?? 0;
    const undone = this.#undone?.length ?? 0;
    return () => {
      arena.rewind(mark);
      this.consumedBytes = consumedBytes;
      this.allowance.exemptBytes = exemptBytes;
      if (this.#staged !== staged) this.#dropStaged();
      this.#overlay.truncate(writes);
      this.#applied?.splice(applied);
      this.#durable?.splice(durable);
      const hooks = this.#undone?.splice(undone) ?? noHooks;
      for (const hook of hooks.toReversed()) hook();
    };
  }

  observed<T>(observer: OperationObserver, run: () => T): T {
    this.#observed = new ObservedView(this.#below, observer);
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
    return own === undefined ? (this.#observed ?? this.#below).get(key) : (own ?? undefined);
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    this.#running();
    const below = this.#observed ?? this.#below;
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
    this.exempt(exemptBytesOfDeletion(key));
    this.#writing(key.length).delete(key);
    this.#overlay.delete(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    this.exempt(exemptBytesOfDeletion(start, end));
    this.#writing(start.length + (end?.length ?? 0)).deleteRange(start, end);
    this.#overlay.deleteRange(start, end);
  }

  /** A memtable holds whole records, so a staged one cannot follow other operations in a record. */
  checkMayStage(): void {
    if (this.#startBytes > 0) throw new RecordNotEmptyError();
  }

  applyStaged(writes: StagedWrites): void {
    assert(this.#staged === undefined, "An operation must apply staged writes at most once");
    this.checkMayStage();
    const { byteLength, mutationCount } = writes.arena;
    this.#writing(byteLength - MUTATION_OVERHEAD_BYTES_MAX, mutationCount).append(writes.arena);
    this.#staged = { earlier: this.#overlay, writes };
    this.#below = new LayeredView(writes.index, [], this.#overlay.over(this.#tip));
    this.#overlay = new WriteOverlay({ isBelowFixed: true });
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

  useWholeRecord(): void {
    this.#mayFillRecord = true;
  }

  exempt(bytes: number): void {
    this.allowance.exemptBytes += bytes;
  }

  consume(bytes: number): void {
    this.consumedBytes = (this.consumedBytes ?? 0) + bytes;
  }

  onApplied(run: () => void): void {
    this.#running();
    (this.#applied ??= []).push(run);
  }

  onUndone(run: () => void, _redo?: () => void, _subject?: object): void {
    this.#running();
    (this.#undone ??= []).push(run);
  }

  onDurable(run: () => void): void {
    this.#running();
    (this.#durable ??= []).push(run);
  }

  /** Forgets the staged writes and all later ones. */
  #dropStaged(): void {
    if (this.#staged === undefined) return;
    this.#overlay = this.#staged.earlier;
    this.#below = this.#tip;
    this.#staged = undefined;
  }

  #running(): MutationArena {
    assert(this.#arena !== undefined, "A transaction must not be used after its operation ended");
    return this.#arena;
  }

  /**
   * Returns the log record buffer for `count` writes of `bytes` in total. Throws before allocating if the
   * operation's size limit would be exceeded.
   */
  #writing(bytes: number, count = 1): MutationArena {
    const arena = this.#running();
    const after = arena.byteLength - this.#startBytes + bytes + MUTATION_OVERHEAD_BYTES_MAX;
    if (after <= this.#bytesMax) return arena;
    const { bytesMax } = this;
    if (after <= bytesMax) return arena;
    const writes = arena.mutationCount - (this.#mark as ArenaSavepoint).mutationCount + count;
    this.allowance.check({ bytes: after, bytesMax, writes });
    return arena;
  }
}

/** Returns whether the error is internal, in which case the in-memory state cannot be trusted. */
export function isInternalError(error: unknown): boolean {
  return error instanceof AssertionError || (isCronosError(error) && error.kind === "internal");
}
