/**
 * Tracks whether a shard accepts operations, and recovers it after a failed append.
 *
 * States:
 *   open       Operations run. On a full disk, writes must free space (disk-reserve.ts). While
 *              flushes keep failing, all writes are rejected (flusher.ts).
 *   read-only  An append has failed. Writes that were not durable are undone, derived state is
 *              rebuilt, and new writes are rejected until the log has recovered.
 *   closing    New operations are rejected, and records in flight finish.
 *   closed
 */
import { assert } from "../base/assert.ts";
import { toCronosError } from "../base/errors.ts";
import type { CronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import { decodeMutations } from "../log/mutation-codec.ts";
import type { Timer } from "../ports/clock.ts";
import { ChangedModelTracker } from "./changed-model-tracker.ts";
import { closedError, notWritableError } from "./shard-errors.ts";
import type { DerivedState, ShardOptions, WriteListener } from "./shard-options.ts";
import type { ShardStorage } from "./shard-storage.ts";

/** How often a read-only shard tries to append again. */
const RECOVERY_INTERVAL_MS = 250;

type State = "open" | "read-only" | "closing" | "closed";

export class ShardStateMachine {
  readonly #options: ShardOptions;
  readonly #storage: ShardStorage;
  readonly #derived: DerivedState[] = [];
  readonly #changes = new ChangedModelTracker();
  readonly #writeListeners: WriteListener[] = [];
  #state: State = "open";
  #cause: CronosError | undefined;
  /** Whether the last call of onStateChange reported the shard as read-only. */
  #isReportedReadOnly = false;
  #recovery: Timer | undefined;
  /**
   * Whether the data models' in-memory state is out of step with the stored rows, because
   * rebuilding it after a rollback has failed.
   */
  #derivedIsStale = false;

  constructor(options: ShardOptions, storage: ShardStorage) {
    this.#options = options;
    this.#storage = storage;
  }

  /** The reason why writes are being rejected, if they are. */
  get cause(): CronosError | undefined {
    return this.#storage.disk?.cause ?? this.#cause ?? this.#storage.flusher.cause;
  }

  /** Whether all writes are rejected, including those that free disk space. */
  get isReadOnly(): boolean {
    return this.#state !== "open" || this.#storage.flusher.cause !== undefined;
  }

  /** Whether operations that write nothing can run. */
  get canRunReads(): boolean {
    return !this.#isClosingOrClosed() && !this.#derivedIsStale;
  }

  get isClosed(): boolean {
    return this.#state === "closed";
  }

  #isClosingOrClosed(): boolean {
    return this.#state === "closing" || this.#state === "closed";
  }

  attach(derived: DerivedState): void {
    this.#derived.push(derived);
    const listener = this.#changes.listenerFor(derived);
    if (listener !== undefined) this.#writeListeners.push(listener);
  }

  /**
   * Throws CLOSED after close(). A read-only shard counts as open, because it can still be read.
   */
  checkOpen(): void {
    if (this.#isClosingOrClosed()) this.refuse();
  }

  /** Throws the error that explains why the shard rejects an operation. */
  refuse(cause = this.cause): never {
    if (cause === undefined || this.#isClosingOrClosed()) {
      throw closedError();
    }
    this.#options.onRefused?.();
    throw notWritableError(cause);
  }

  /**
   * Makes the shard read-only and starts recovery. The store must already be rolled back, and
   * `mutations` has the encoded writes that were lost.
   */
  appendFailed(cause: CronosError, mutations: readonly Uint8Array[]): void {
    if (this.#state !== "open") return;
    this.#state = "read-only";
    this.#cause = cause;
    this.#derivedIsStale = true;
    this.#reportLostWrites(mutations);
    try {
      this.#rebuildDerived();
    } catch (error) {
      // A row could not be read. Recovery retries the rebuild, and writes are rejected until it
      // succeeds.
      this.#cause = toCronosError(error);
    }
    if (cause.code === "DISK_FULL") this.#storage.disk?.failed(cause);
    this.report();
    this.#scheduleRecovery();
  }

  /** Calls onStateChange if the shard has become read-only or writable since the last call. */
  report(): void {
    const { cause } = this;
    if ((cause !== undefined) === this.#isReportedReadOnly) return;
    this.#isReportedReadOnly = cause !== undefined;
    this.#options.onStateChange?.(cause);
    if (cause !== undefined) for (const derived of this.#derived) derived.onReadOnly?.();
  }

  beginClosing(): void {
    this.#state = "closing";
    this.#recovery?.cancel();
  }

  finishClosing(): void {
    this.#state = "closed";
  }

  #reportLostWrites(mutations: readonly Uint8Array[]): void {
    const index = this.#storage.durableIndex;
    const deleteRange = (start: Key, end: Key | undefined): void => {
      for (const listener of this.#writeListeners) listener(start, end, index);
    };
    const row = (key: Key): void => deleteRange(key, key);
    for (const chunk of mutations) decodeMutations(chunk, { put: row, delete: row, deleteRange });
  }

  #rebuildDerived(): void {
    if (!this.#derivedIsStale) return;
    for (const derived of this.#derived)
      if (this.#changes.mayBeOutdated(derived)) derived.rebuild(this.#storage.durableView);
    this.#changes.forget(this.#storage.durableIndex);
    this.#derivedIsStale = false;
  }

  #scheduleRecovery(): void {
    if (this.#state !== "read-only") return;
    this.#recovery = this.#options.clock.after(RECOVERY_INTERVAL_MS, () => void this.#recover());
  }

  async #recover(): Promise<void> {
    try {
      await this.#options.log.recover();
      if (this.#state !== "read-only") return;
      assert(
        this.#options.log.head === this.#storage.durableIndex,
        "A recovered log ends where it was durable",
      );
      this.#rebuildDerived();
    } catch (error) {
      this.#cause = toCronosError(error);
      this.#scheduleRecovery();
      return;
    }
    this.#state = "open";
    this.#cause = undefined;
    this.report();
  }
}
