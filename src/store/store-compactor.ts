/** Compacts a shard's base tree in the background, one run at a time. See docs/design/store.md. */
import { CronosError, isCronosError, toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { nextUpkeepSlice } from "../ports/scheduler.ts";
import type { BaseTree, BaseTreeStats } from "./base-tree.ts";

/** A tree that has changed by less than this fraction since its compaction is left as it is. */
const CHANGE_MIN = 0.02;

export interface StoreCompactorDependencies {
  readonly base: BaseTree;
  readonly clock: Clock;
  /** Writes the rows and deletions in memory to the base tree. */
  readonly flush: () => Promise<void>;
  /**
   * Called when the disk has no room for the copy. Resolves with true if other compactions may have
   * made room meanwhile, and calls `checkOpen` while it waits for them.
   */
  readonly waitForRoom?: (checkOpen: () => void) => Promise<boolean>;
}

export interface CompactionRun {
  rowsCopied: number;
  bytesBefore: number;
  /** Set when the run has ended. */
  outcome: { readonly bytesAfter: number; readonly error: CronosError | undefined } | undefined;
}

export class StoreCompactor {
  /** The running compaction, or else the last one. */
  run: CompactionRun | undefined;
  /** Resolves when `run` has ended. */
  ended: Promise<void> = Promise.resolve();
  readonly #deps: StoreCompactorDependencies;
  #compacted: BaseTreeStats | undefined;
  #isClosed = false;

  constructor(deps: StoreCompactorDependencies) {
    this.#deps = deps;
  }

  get isRunning(): boolean {
    return this.run !== undefined && this.run.outcome === undefined;
  }

  /** Does nothing while a compaction is running. */
  start(): void {
    this.#checkOpen();
    if (this.isRunning) return;
    const { base, clock } = this.#deps;
    const run: CompactionRun = {
      rowsCopied: 0,
      bytesBefore: base.stats().bytesOnDisk,
      outcome: undefined,
    };
    const alive = clock.keepAlive();
    const end = (error?: CronosError): void => {
      alive.cancel();
      run.outcome = { bytesAfter: base.stats().bytesOnDisk, error };
    };
    this.run = run;
    this.ended = this.#compactWithRetry(run).then(
      () => end(),
      (error: unknown) => end(toCronosError(error)),
    );
  }

  /** Abandons a running compaction. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.ended;
  }

  async #compactWithRetry(run: CompactionRun): Promise<void> {
    try {
      await this.#compact(run);
    } catch (error) {
      if (!isCronosError(error, "DISK_FULL")) throw error;
      if ((await this.#deps.waitForRoom?.(() => this.#checkOpen())) !== true) throw error;
      await this.#compact(run);
    }
  }

  async #compact(run: CompactionRun): Promise<void> {
    const { base, clock, flush } = this.#deps;
    await flush().catch((error: unknown) => {
      // The compaction may be what makes room for the flush.
      if (!isCronosError(error, "DISK_FULL")) throw error;
    });
    this.#checkOpen();
    run.bytesBefore = Math.max(run.bytesBefore, base.stats().bytesOnDisk);
    if (this.#isUnchanged(base.stats())) return;
    await base.compact?.(async (rowsCopied) => {
      run.rowsCopied = rowsCopied;
      await nextUpkeepSlice(clock, "compaction");
      this.#checkOpen();
    });
    this.#compacted = base.stats();
  }

  /** Maintenance scripts for MongoDB send `compact` once for each collection. */
  #isUnchanged(now: BaseTreeStats): boolean {
    const then = this.#compacted;
    if (then === undefined) return false;
    return (["rows", "bytesUsed", "bytesOnDisk"] as const).every((field) => {
      return Math.abs(now[field] - then[field]) <= then[field] * CHANGE_MIN;
    });
  }

  #checkOpen(): void {
    if (this.#isClosed)
      throw new CronosError("CLOSED", "Database was closed before the compaction finished");
  }
}
