/** The options of an interactive transaction, and the interface through which it uses its shard. */
import type { LogIndex, ShardTimeMs } from "../base/ids.ts";
import type { ReadTrackerDependencies } from "./transaction-reads.ts";
import type { Transaction } from "./transaction.ts";
import type { RemovalAllowanceDependencies } from "./removal-allowance.ts";
import type { RetryPriority, RetryPriorityRegistry } from "./retry-priorities.ts";
import type { CommitStager } from "./staged-commits.ts";

export interface InteractiveTransactionOptions {
  readonly bytesMax?: number | undefined;
  /** Whether it does the work of one operation in slices, and so must accept as much. */
  readonly replacesOperation?: boolean;
  /** Whether removals count toward its limits, because the caller has a cheaper way for large ones. */
  readonly countsRemovals?: boolean | undefined;
  /** Whether its calls come from another process, with a round trip between them. */
  readonly isRemote?: boolean;
  readonly idleTimeoutMs?: number;
  /** Called when the transaction is rolled back because of the idle timeout. */
  readonly onTimeout?: (timeoutMs: number) => void;
  /** The number of rows that advanceSnapshot() compares before it yields to the event loop. */
  readonly stepRows?: number;
  /** From this number of writes on, the commit is prepared in time slices. */
  readonly stagedWritesMin?: number;
  /**
   * The priority over conflicting transactions that this one gets as the retry of a failed attempt.
   * It is released when the transaction ends.
   */
  readonly turn?: RetryPriority | undefined;
}

/**
 * The position of a commit: the index of its record, and its commit stamp (see stamps.ts), which
 * orders it within the record.
 */
export interface CommitPosition {
  readonly version: LogIndex;
  readonly stamp: Uint8Array;
}

/** Runs a commit as an operation. Resolves when everything that it read and wrote is durable. */
export type CommitRunner = <T>(operation: (tx: Transaction) => T) => Promise<T>;

/** The services that a shard provides to an interactive transaction. */
export interface InteractiveTransactionServices extends ReadTrackerDependencies {
  readonly turns: RetryPriorityRegistry;
  readonly stager: CommitStager;
  /** The shard time at which the transaction began. */
  readonly now: ShardTimeMs;
  /** The maximum number of bytes that one operation, such as a commit, may write. */
  readonly writtenBytesMax: number;
  readonly removals: RemovalAllowanceDependencies;
  readonly isMemoryExhausted: (grownBytes: number) => boolean;
  readonly execute: CommitRunner;
  /** Returns the position in the log that the running operation's writes will have. */
  commitPosition(): CommitPosition;
  /** Called once, when the transaction has ended. */
  ended(): void;
}
