/** Those on a node who still read the log behind an old record: its backups. */
import type { ShardStream } from "../log/jetstream/shard-stream.ts";

/** The log of a cluster, kept until release(), as far as the leader's limit allows. */
export interface HeldLog {
  readonly stream: ShardStream;
  /** The node's rows on disk are of one moment only with the records up to this one. */
  readonly wholeFrom: number;
  /** Known to be in the log, whatever a NATS server says that is behind. */
  readonly newest: number;
  /** The files of the store, if the log is held on another node. */
  readonly readStore?: (() => StorePieces) | undefined;
  release(): void;
}

export type StorePiece =
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array };

/** The store has all records up to `min`, and nothing of those after `max`. */
export interface AppliedRange {
  readonly min: number;
  readonly max: number;
}

export type StorePieces = AsyncGenerator<StorePiece, AppliedRange>;

export class LogHolds {
  readonly #holds = new Set<{ readonly after: number }>();

  /** Holds the records behind `after` until the result is called. */
  add(after: number): () => void {
    const hold = { after };
    this.#holds.add(hold);
    return () => void this.#holds.delete(hold);
  }

  /** `index`, or an older record behind which the log is held. */
  oldest(index: number): number {
    return Math.min(index, ...Array.from(this.#holds, ({ after }) => after));
  }
}
