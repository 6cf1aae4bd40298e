/** Tracks the backups on a node that still need old records of the log. */
import type { ShardStream } from "../log/jetstream/shard-stream.ts";

/**
 * A backup's handle that keeps the cluster's log from being trimmed. The records are retained until
 * release(), within the leader's size limit.
 */
export interface LogRetentionHandle {
  readonly stream: ShardStream;
  /** The record up to which the log must be applied to make the node's rows on disk consistent. */
  readonly wholeFrom: number;
  /**
   * The newest record that is known to be in the log, even if a lagging NATS server reports less.
   */
  readonly newest: number;
  /**
   * Reads the store's files from the node that retains the log. It is present only if that is
   * another node.
   */
  readonly readStore?: (() => StoreFileChunks) | undefined;
  release(): void;
}

export type StoreFileChunk =
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array };

/**
 * The log position of a copy of the store: it includes the writes of all records up to `min`, and
 * none of records after `max`.
 */
export interface AppliedIndexRange {
  readonly min: number;
  readonly max: number;
}

export type StoreFileChunks = AsyncGenerator<StoreFileChunk, AppliedIndexRange>;

export class LogRetentionTracker {
  readonly #holds = new Set<{ readonly after: number }>();

  /**
   * Keeps the log records that follow `after` from being trimmed, until the returned function is
   * called.
   */
  add(after: number): () => void {
    const hold = { after };
    this.#holds.add(hold);
    return () => void this.#holds.delete(hold);
  }

  /** Returns `index`, or the oldest log position that a backup still needs if that is lower. */
  oldest(index: number): number {
    return Math.min(index, ...Array.from(this.#holds, ({ after }) => after));
  }
}
