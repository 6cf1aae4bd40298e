/**
 * The transaction an operation runs in. One object serves every operation of a shard in turn:
 * begin() … finish() or undo(). Bytes go straight into the open batch's arena (they are the
 * record), the rows are views of them; the overlay keeps the rows until the operation succeeded.
 *
 * Whatever can be wrong with a write is found when it is made, never in finish(), which could not
 * be undone any more.
 */
import { assert, AssertionError } from "../base/assert.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import type { ShardTimeMs } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import { mutationOverheadMax } from "../log/mutation-arena.ts";
import type { Mark, MutationArena } from "../log/mutation-arena.ts";
import type { RangeOptions, ReadView, Row } from "../store/base-tree.ts";
import { checkRowKey } from "../store/store.ts";
import { freesSpace } from "./frees-space.ts";
import type { Merge, Transaction } from "./transaction.ts";
import type { WriteSink } from "./write-overlay.ts";
import { WriteOverlay } from "./write-overlay.ts";

type Hooks = readonly (() => void)[];
const noHooks: Hooks = [];

export class Operation implements Transaction {
  readonly #overlay = new WriteOverlay({ isBelowFixed: true });
  readonly #tip: ReadView;
  readonly #bytesMax: number;
  readonly #stamp: () => Uint8Array;
  #arena: MutationArena | undefined;
  #mark: Mark | undefined;
  #startBytes = 0;
  #now = 0 as ShardTimeMs;
  #applied: (() => void)[] | undefined;
  #durable: (() => void)[] | undefined;
  #undone: (() => void)[] | undefined;
  /** Why it must not succeed, whatever it returns. */
  #failure: unknown;
  #reserveBytes = 0;

  /** An operation reads `tip` and may encode to `bytesMax` bytes; `stamp` tells its place. */
  constructor(tip: ReadView, bytesMax: number, stamp: () => Uint8Array) {
    this.#tip = tip;
    this.#bytesMax = bytesMax;
    this.#stamp = stamp;
  }

  get running(): boolean {
    return this.#arena !== undefined;
  }

  /** Starts an operation whose bytes go into `arena`. */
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

  /** Throws what the running operation has failed with, if it has. */
  checkEnd(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Whether a full disk takes the running operation. */
  get freesSpace(): boolean {
    return freesSpace((sink) => this.peek(sink), this.#tip, this.#reserveBytes);
  }

  get hasWrites(): boolean {
    return this.#overlay.size > 0;
  }

  /** Shows the writes of a running operation, in order. */
  peek(sink: WriteSink): void {
    this.#overlay.replayInto(sink);
  }

  /** Ends it with success: its rows go to `sink`. Tells whether it wrote anything. */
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

  /** Ends it without a trace. */
  undo(): void {
    this.#running().rewind(this.#mark as Mark);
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
    const mark = writes === 0 ? (this.#mark as Mark) : arena.mark();
    const applied = this.#applied?.length ?? 0;
    const durable = this.#durable?.length ?? 0;
    const undone = this.#undone?.length ?? 0;
    try {
      return run();
    } catch (error) {
      if (isBug(error)) this.fail(error);
      arena.rewind(mark);
      this.#overlay.truncate(writes);
      this.#applied?.splice(applied);
      this.#durable?.splice(durable);
      const hooks = this.#undone?.splice(undone) ?? noHooks;
      for (const hook of hooks.toReversed()) hook();
      throw error;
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
    return own === undefined ? this.#tip.get(key) : (own ?? undefined);
  }

  range(start: Key, end: Key | undefined, options?: RangeOptions): Iterable<Row> {
    this.#running();
    return this.#overlay.overRange(this.#tip, start, end).range(start, end, options);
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

  modify(key: Key, merge: Merge): void {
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

  /** Refuses a write of so many bytes that would be too large, before it takes memory. */
  #writing(bytes: number): MutationArena {
    const arena = this.#running();
    const after = arena.byteLength - this.#startBytes + bytes + mutationOverheadMax;
    // So that NaN, the length of what is no bytes, is refused too: the batch would be lost with it.
    if (!(after <= this.#bytesMax)) throw badWrite(after, this.#bytesMax);
    return arena;
  }
}

/** The error for a write after which a transaction would write so many bytes. */
export function badWrite(bytes: number, bytesMax: number): CronosError {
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

/** Whether an error says that nobody knows the state any more. */
export function isBug(error: unknown): boolean {
  return error instanceof AssertionError || (isCronosError(error) && error.kind === "internal");
}
