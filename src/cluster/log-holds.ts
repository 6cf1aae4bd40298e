/** Tracks the backups on a node that still need old records of the log. */
import type { ShardStream } from "../log/jetstream/shard-stream.ts";

/**
 * A hold on the cluster's log. The records are retained until release(), within the leader's size
 * limit.
 */
export interface HeldLog {
  readonly stream: ShardStream;
  /** The record up to which the log must be applied to make the node's rows on disk consistent. */
  readonly wholeFrom: number;
  /**
   * The newest record that is known to be in the log, even if a lagging NATS server reports less.
   */
  readonly newest: number;
  /** Reads the files of the store. It is present if the log is held on another node. */
  readonly readStore?: (() => StorePieces) | undefined;
  release(): void;
}

export type StorePiece =
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array };

/** The store contains all records up to `min`, and no data of records after `max`. */
export interface AppliedRange {
  readonly min: number;
  readonly max: number;
}

export type StorePieces = AsyncGenerator<StorePiece, AppliedRange>;

export class LogHolds {
  readonly #holds = new Set<{ readonly after: number }>();

  /** Retains the records that follow `after`. Returns a function that releases the hold. */
  add(after: number): () => void {
    const hold = { after };
    this.#holds.add(hold);
    return () => void this.#holds.delete(hold);
  }

  /** Returns the minimum of `index` and the positions of all holds. */
  oldest(index: number): number {
    return Math.min(index, ...Array.from(this.#holds, ({ after }) => after));
  }
}
