/** What an interactive transaction is given, and what it needs of its shard. */
import type { LogIndex, ShardTimeMs } from "../base/ids.ts";
import type { ReadsHost } from "./transaction-reads.ts";
import type { Transaction } from "./transaction.ts";
import type { Turn, Turns } from "./turns.ts";

export interface InteractiveOptions {
  readonly bytesMax?: number;
  readonly idleTimeoutMs?: number;
  /** Told when it was rolled back because that time was over. */
  readonly onTimeout?: (timeoutMs: number) => void;
  /** Rows that moveOn() compares before others have their turn. */
  readonly stepRows?: number;
  /** It has failed before; the turn ends with it. */
  readonly turn?: Turn | undefined;
}

/**
 * Where a commit is: its record, and its stamp (see Merge), which tells its place in the record.
 */
export interface CommitPlace {
  readonly version: LogIndex;
  readonly stamp: Uint8Array;
}

/** Runs the operation of a commit; resolves when what it wrote and saw is durable. */
export type CommitRunner = <T>(operation: (tx: Transaction) => T) => Promise<T>;

/** What the transaction needs of its shard. */
export interface InteractiveHost extends ReadsHost {
  readonly turns: Turns;
  /** Shard time at begin. */
  readonly now: ShardTimeMs;
  /** What one operation, such as that of commit(), may write, in bytes. */
  readonly writtenBytesMax: number;
  readonly execute: CommitRunner;
  /** Where the writes of the running operation will be. */
  place(): CommitPlace;
  /** The transaction has ended; called once. */
  ended(): void;
}
