/** The options and statistics of a shard. */
import type { ClusterCapabilities } from "../base/capabilities.ts";
import type { CronosError } from "../base/errors.ts";
import type { Epoch, LogIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { Steps } from "../base/steps.ts";
import type { Log } from "../log/log.ts";
import type { Clock } from "../ports/clock.ts";
import type { MemoryPressure } from "../ports/memory-gauge.ts";
import type { BaseTree, ReadView } from "../store/base-tree.ts";
import type { DiskSpaceProbe } from "./disk-reserve.ts";
import type { Replica } from "./replica.ts";

/**
 * Reports whether this node may serve reads. If the node was paused or cut off, another node may
 * have become the leader without its knowledge. Writes do not depend on this check, because the log
 * rejects a former leader.
 */
export interface Leadership {
  /**
   * Whether the node holds the leader lease. It is read for every reply, so it must be cheap, and
   * it must be correct immediately after the process was paused.
   */
  readonly isHeld: boolean;
}

export interface ShardOptions {
  readonly log: Log;
  readonly base: BaseTree;
  /**
   * The node's already open copy of the shard's data, stored in `base`. A cluster node keeps it
   * open when it changes between follower and leader.
   */
  readonly replica?: Replica | undefined;
  /** The lease of a cluster node. If omitted, the node is always the leader. */
  readonly leadership?: Leadership | undefined;
  /** The first record that other nodes may still read from the log: see Shard.holdLog(). */
  readonly othersNeedFrom?: (() => LogIndex) | undefined;
  readonly capabilities?: ClusterCapabilities | undefined;
  readonly clock: Clock;
  readonly epoch: Epoch;
  /** If false, each operation gets its own record (fsync-mode every_event). */
  readonly groupCommit: boolean;
  /** The size limit of an operation. Tests lower it. */
  readonly operationBytesMax?: number | undefined;
  /** The size at which a memtable is flushed to the base tree. */
  readonly memtableBytesMax: number;
  /** Replaces `memtableBytesMax` in the limit above which writes are refused. */
  readonly nominalMemtableBytes?: number;
  /** While the pressure is high, memtables are flushed early, and writers wait for that. */
  readonly pressure?: MemoryPressure | undefined;
  /** The amount of already flushed log that is retained for backups. The default is 0. */
  readonly logKeptBytes?: number;
  /** The disk that holds the log and the base tree. If omitted, space is treated as unlimited. */
  readonly disk?: DiskSpaceProbe | undefined;
  /** Called after each group commit with the time that its record took to become durable. */
  readonly onCommit?: (durationMs: number, operations: number) => void;
  /**
   * Called with the cause when the shard becomes read-only, and with undefined when it is writable
   * again.
   */
  readonly onStateChange?: (cause: CronosError | undefined) => void;
  /** Called for each operation that is rejected because the shard is read-only. */
  readonly onRefused?: () => void;
  /** Called after a memtable was written to the base tree. */
  readonly onFlush?: (durationMs: number) => void;
  /**
   * The bytes of disk space that a snapshot may keep from being reused before it is aborted. Tests
   * lower it.
   */
  readonly pinnedBytesMax?: number;
  /** Called when a snapshot or its transaction is aborted for pinning too much disk space. */
  readonly onSnapshotEnded?: (why: CronosError) => void;
  /** Called when writing to the base tree fails. The flush is retried. */
  readonly onFlushError?: (cause: CronosError) => void;
  /** Called when flushed records cannot be removed from the log. The next flush tries again. */
  readonly onTrimError?: (cause: CronosError) => void;
}

/** The additional shard options that a cluster node supplies when it becomes the leader. */
export interface LeaderShardOptions {
  readonly replica: Replica;
  readonly leadership: Leadership;
  readonly othersNeedFrom: () => LogIndex;
  readonly capabilities?: ClusterCapabilities;
  /** Returns the time since another node, or one of its processes, went silent, if one has. */
  readonly nodeSilentMs?: () => number | undefined;
  readonly epoch: Epoch;
}

export interface ShardStats {
  readonly memtableBytes: number;
  /**
   * The number of records that are queued for the log or being appended, and so are not durable
   * yet.
   */
  readonly inFlight: number;
  /** The number of open interactive transactions. */
  readonly transactions: number;
  readonly transactionAgeMsMax: number;
  /** The age of the oldest open snapshot. */
  readonly snapshotAgeMsMax: number;
  readonly snapshotPinnedBytes: number;
}

export type Rebuild = (view: ReadView) => void;

/**
 * Makes readers get some rows from the previous snapshot, until the next call. A range is judged by
 * its start. The answers of `isOld` must not change.
 */
export type KeepOldRows = (isOld: (key: Key) => boolean) => void;

/** Receives the range of keys that a write of a record changes. For one row, both are its key. */
export type WriteListener = (start: Key, end: Key | undefined, index: LogIndex) => void;

/** In-memory state that a data model (see models/) computes from the stored rows. */
export interface DerivedState {
  /**
   * Rebuilds the state from the rows. It is called after a failed append has rolled writes back.
   */
  rebuild(view: ReadView): void;
  /**
   * Replaces rebuild() on a follower if the state can be large. The steps read the next snapshot,
   * and change nothing. The returned function then rebuilds the state quickly.
   */
  prepareRebuild?(snapshot: ReadView): Steps<Rebuild>;
  /**
   * Replaces rebuild() on a follower if the state has independent parts, which the steps rebuild
   * from a snapshot as of record `index`. Only one model may have this.
   */
  rebuildGradually?(snapshot: ReadView, index: LogIndex, keepOldRows: KeepOldRows): Steps<void>;
  /** If the state depends only on rows with this prefix, it is rebuilt only if they change. */
  readonly rowPrefix?: Key;
  /**
   * Called before a rebuild, for each write that a follower has applied or a leader has lost, so
   * that a model can rebuild only the changed parts of its state. A `rowPrefix` limits the calls.
   */
  readonly onWrite?: WriteListener;
  /** Called when the shard has become read-only, for example because the disk is full. */
  onReadOnly?(): void;
}
