/**
 * Starts and tracks the interactive transactions of a shard. A transaction's snapshot starts to
 * cost disk space and memory at the next flush. So after a flush, transactions are moved to the
 * newest state if that does not change anything that they have read.
 */
import { CronosError } from "../base/errors.ts";
import type { ShardTimeMs } from "../base/ids.ts";
import type { Clock } from "../ports/clock.ts";
import type { MemoryPressure } from "../ports/memory-gauge.ts";
import type { Store } from "../store/store.ts";
import { CommitHistory } from "./commit-history.ts";
import type { GroupCommit } from "./group-commit.ts";
import type { SnapshotTracker } from "./snapshot-tracker.ts";
import { InteractiveTransaction } from "./interactive.ts";
import type { InteractiveTransactionOptions } from "./interactive-host.ts";
import { readOfLostWritesError } from "./transaction-reads.ts";
import type { TransactionSnapshot } from "./transaction-reads.ts";
import type { Transaction } from "./transaction.ts";
import type { RemovalAllowanceDependencies } from "./removal-allowance.ts";
import type { RetryPriority, RetryPriorityRegistry } from "./retry-priorities.ts";
import type { CommitStager } from "./staged-commits.ts";
import { MemoryRetryQueue } from "./memory-retry-queue.ts";
import {
  isMemoryExhaustedError,
  MEMORY_CHECK_BYTES,
  memoryExhaustedError,
} from "./transaction-size.ts";

/** The maximum number of interactive transactions that are open at once. */
const OPEN_MAX = 1024;
/** Snapshots younger than this are not replaced, because most transactions finish sooner. */
const ADVANCE_AFTER_MS = 2000;

/** Transactions that together hold less than this are not what has exhausted the memory. */
const HARMLESS_BYTES = 32 * 1024 * 1024;
/** A commit copies its writes, and then cannot fail. LargeCommitGate limits how many do so at once. */
const COMMIT_COPIES_BYTES_MAX = 64 * 1024 * 1024;

export interface TransactionRegistryDependencies {
  readonly store: Store;
  readonly commits: GroupCommit;
  readonly stamp: () => Uint8Array;
  readonly snapshots: SnapshotTracker;
  readonly clock: Clock;
  readonly turns: RetryPriorityRegistry;
  readonly stager: CommitStager;
  readonly pressure?: MemoryPressure | undefined;
  readonly removals: RemovalAllowanceDependencies;
  readonly now: () => ShardTimeMs;
  /** Throws CLOSED if the shard is closing, after which snapshots cannot be read. */
  readonly checkOpen: () => void;
  /** Runs the commit of a transaction, which may have a retry priority. */
  readonly execute: <T>(
    operation: (tx: Transaction) => T,
    turn: RetryPriority | undefined,
    writtenBytes: number,
  ) => Promise<T>;
}

export class TransactionRegistry {
  /** The keys that are written while any transaction is open. */
  readonly history = new CommitHistory();
  readonly memoryRetries: MemoryRetryQueue;
  readonly #host: TransactionRegistryDependencies;
  /** The open transactions, oldest first. */
  readonly #open = new Set<InteractiveTransaction>();
  #moving: Promise<void> | undefined;

  constructor(host: TransactionRegistryDependencies) {
    this.#host = host;
    this.memoryRetries = new MemoryRetryQueue(host.clock, () => [...this.#open].some(isLarge));
  }

  get count(): number {
    return this.#open.size;
  }

  /** The age of the oldest open transaction. */
  get ageMsMax(): number {
    const [oldest] = this.#open;
    return oldest?.ageMs ?? 0;
  }

  /** Starts a transaction on a snapshot of the tip (the newest state). */
  begin(options: InteractiveTransactionOptions): InteractiveTransaction {
    const { store, commits, clock, turns, stager, now, checkOpen, execute } = this.#host;
    checkOpen();
    if (this.#open.size >= OPEN_MAX) {
      const state = `${OPEN_MAX} are open`;
      throw new CronosError("OVERLOADED", `Interactive transaction cannot begin: ${state}`);
    }
    const transaction: InteractiveTransaction = new InteractiveTransaction(
      {
        clock,
        turns,
        stager,
        isMemoryExhausted: (bytes) =>
          this.#isMemoryExhausted() && !this.#makeRoom(transaction, bytes),
        now: now(),
        tip: store.tip,
        takeSnapshot: (onEnd) => this.#takeSnapshot(onEnd),
        writtenBytesMax: commits.operationBytesMax,
        removals: this.#host.removals,
        commitPosition: () => ({ version: commits.nextIndex, stamp: this.#host.stamp() }),
        execute: (operation) => execute(operation, options.turn, transaction.writtenBytes),
        checkOpen,
        ended: () => this.#ended(transaction),
      },
      options,
    );
    this.#open.add(transaction);
    return transaction;
  }

  #ended(transaction: InteractiveTransaction): void {
    if (!this.#open.delete(transaction) || !isLarge(transaction)) return;
    if (!isMemoryExhaustedError(transaction.endedBy)) this.memoryRetries.admit();
  }

  #isMemoryExhausted(): boolean {
    let bytes = 0;
    for (const transaction of this.#open) bytes += transaction.approximateSize;
    const { pressure } = this.#host;
    if (bytes <= HARMLESS_BYTES || pressure === undefined) return false;
    const copied = Math.min(bytes, COMMIT_COPIES_BYTES_MAX);
    return pressure.wouldExhaust?.(copied, "bufferBytes") ?? pressure.isExhausted;
  }

  /**
   * Rolls back the newest large transactions, until half of the memory of all is free. The oldest thus
   * end even if clients retry the others at once, and the costly check of the memory is rare.
   * Returns false if `growing`, which has just taken `bytes`, must end too.
   */
  #makeRoom(growing: InteractiveTransaction, bytes: number): boolean {
    const large = [...this.#open].filter((each) => {
      return isLarge(each) && each.endedBy === undefined && !each.holdsWrites;
    });
    const total = large.reduce((sum, { approximateSize }) => sum + approximateSize, 0);
    let freed = 0;
    let isSpared = true;
    for (const newer of large.slice(1).toReversed()) {
      if (freed >= Math.max(bytes, total / 2)) break;
      freed += newer.approximateSize;
      if (newer === growing) isSpared = false;
      else newer.end(memoryExhaustedError(newer.approximateSize));
    }
    return isSpared && freed >= bytes;
  }

  /** Rolls back all open transactions with the given error. */
  end(why: CronosError): void {
    for (const transaction of this.#open) transaction.end(why);
    this.memoryRetries.admit(Infinity);
  }

  /** Rolls back the transactions whose snapshots include writes that a failed append has lost. */
  lost(cause: CronosError): void {
    for (const transaction of this.#open) {
      if (transaction.pending?.state === "lost") transaction.end(readOfLostWritesError(cause));
    }
  }

  /** Moves the transactions to the newest state where possible, one after another. */
  advanceSnapshots(leastAgeMs = ADVANCE_AFTER_MS): Promise<void> {
    this.#moving ??= this.#moveAll(leastAgeMs).finally(() => {
      this.#moving = undefined;
    });
    return this.#moving;
  }

  async #moveAll(leastAgeMs: number): Promise<void> {
    for (const transaction of this.#open) {
      // Ignore a read error: the transaction will get it from its own reads, and the next flush
      // tries again.
      await transaction.advanceSnapshot(leastAgeMs).catch(() => {});
    }
  }

  /** Takes a snapshot of the tip and starts tracking later writes. */
  #takeSnapshot(onEnd: (why: CronosError) => void): TransactionSnapshot {
    const { store, commits, snapshots, clock, checkOpen } = this.#host;
    checkOpen();
    const snapshot = snapshots.hold(store.snapshot(store.mark()), onEnd);
    const reader = this.history.open(commits.written);
    const { appliedIndex } = store;
    return {
      version: commits.tipIndex,
      view: snapshot,
      pending: commits.newest,
      takenAt: clock.monotonic(),
      isBehind: () => store.appliedIndex > appliedIndex,
      conflict: (reads, isConflict) => reader.conflict(reads, isConflict),
      suspend: () => reader.suspend(),
      release: () => {
        reader.close();
        snapshot.release();
      },
    };
  }
}

function isLarge({ approximateSize }: InteractiveTransaction): boolean {
  return approximateSize >= MEMORY_CHECK_BYTES;
}
