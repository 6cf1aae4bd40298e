/** What a shard is opened with, and the figures that it gives. */
import type { CronosError } from "../base/errors.ts";
import type { Epoch, LogIndex } from "../base/ids.ts";
import type { Log } from "../log/log.ts";
import type { Clock } from "../ports/clock.ts";
import type { BaseTree, ReadView } from "../store/base-tree.ts";
import type { DiskSpace } from "./disk-reserve.ts";
import type { Replica } from "./replica.ts";

/**
 * Whether a shard is the one that answers. Another node may lead by now, though nobody could say so
 * here: this one was paused, or cut off. Writes need not ask, the log refuses them.
 */
export interface Leadership {
  /** Asked for each answer, so it must be cheap, and right at once after a pause. */
  readonly isHeld: boolean;
}

export interface ShardOptions {
  readonly log: Log;
  readonly base: BaseTree;
  /** The rows of `base` that are open already: on a node that followed, or will. */
  readonly replica?: Replica | undefined;
  /** On a node of a cluster: whether it leads. A single node always does. */
  readonly leadership?: Leadership | undefined;
  /** The first record that other nodes may still read from the log: see Shard.holdLog(). */
  readonly othersNeedFrom?: (() => LogIndex) | undefined;
  readonly clock: Clock;
  readonly epoch: Epoch;
  /** False seals a record after every operation (fsync-mode every_event). */
  readonly groupCommit: boolean;
  /** Bytes of rows in memory above which they are written to the base tree. */
  readonly memtableBytesMax: number;
  /** How much of the log stays though the base tree has it, for backups. Default 0. */
  readonly logKeptBytes?: number;
  /** The disk that log and base tree are on; absent: they have no end. */
  readonly disk?: DiskSpace | undefined;
  /** Told how long each group commit took, from seal to durable, in ms. */
  readonly onCommit?: (durationMs: number, operations: number) => void;
  /** Told when the shard becomes read-only (with the cause) and when it is open again. */
  readonly onStateChange?: (cause: CronosError | undefined) => void;
  /** Told of each operation that was refused because the shard is read-only. */
  readonly onRefused?: () => void;
  /** Told how long writing a memtable to the base tree took, in ms. */
  readonly onFlush?: (durationMs: number) => void;
  /** Bytes that a snapshot may pin before it is ended; a test makes it small. */
  readonly pinnedBytesMax?: number;
  /** Told when a snapshot, or the transaction that reads it, is ended because it costs too much. */
  readonly onSnapshotEnded?: (why: CronosError) => void;
  /** Told when writing to the base tree failed; it is tried again. */
  readonly onFlushError?: (cause: CronosError) => void;
}

/** What a node of a cluster leads with, beside the log. */
export interface LeadingParts {
  readonly replica: Replica;
  readonly leadership: Leadership;
  readonly othersNeedFrom: () => LogIndex;
  readonly epoch: Epoch;
}

export interface ShardStats {
  readonly memtableBytes: number;
  /** Records that are sealed and not durable. */
  readonly inFlight: number;
  /** Open interactive transactions, and how long ago the oldest began. */
  readonly transactions: number;
  readonly transactionAgeMsMax: number;
  /** How long ago the oldest snapshot was taken that is held, and what the largest one pins. */
  readonly snapshotAgeMsMax: number;
  readonly snapshotPinnedBytes: number;
}

/** State that a model derives from rows. */
export interface DerivedState {
  /** Rebuilds everything from the rows; called when the tip rolled back. */
  rebuild(view: ReadView): void;
}
