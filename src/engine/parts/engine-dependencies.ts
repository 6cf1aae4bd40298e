/** The dependencies from which an Engine is built. */
import type { LogIndex } from "../../base/ids.ts";
import type { Log } from "../../log/log.ts";
import type { Clock } from "../../ports/clock.ts";
import type { FileWriter } from "../../ports/disk.ts";
import type { MemoryPressure } from "../../ports/memory-gauge.ts";
import type { Random } from "../../ports/random.ts";
import type { DiskSpaceProbe } from "../../shard/disk-reserve.ts";
import type { FollowerSnapshotSource } from "../../shard/follower-shard.ts";
import type { LeaderShardOptions } from "../../shard/shard-options.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import type { SpillFileManager } from "../common/spill-file-manager.ts";
import type { PointSender } from "../series/standing/subscription-sender.ts";
import type { EngineSettings } from "../common/settings.ts";

/**
 * An engine's dependencies. Engine.close() closes the log and the tree and then calls `release`.
 */
export interface EngineDependencies {
  readonly log: Log;
  readonly base: BaseTree;
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: EngineSettings;
  readonly metrics: EngineMetrics;
  /** Receives warnings for the operator: a full disk, a flush that failed. */
  readonly warn: (message: string) => void;
  readonly release: () => Promise<void>;
  /** Whether closing stores the time, at which a simulated clock continues after reopening. */
  readonly storesClosingTime?: boolean;
  /** Returns the free space on the database's file system, or 0 for an in-memory database. */
  readonly freeBytes: () => Promise<number>;
  /** The disk that holds the log and the base tree. It is absent for an in-memory database. */
  readonly disk?: DiskSpaceProbe | undefined;
  /** The state of the memory. Without it, as in simulations, there is never any pressure. */
  readonly pressure?: MemoryPressure | undefined;
  /** Temporary files for sorts and groups that exceed memory. Without them, such queries fail. */
  readonly spillFiles?: SpillFileManager | undefined;
  /** Sends the points of time-series subscriptions. Without it, subscriptions send nothing. */
  readonly sendPoints?: PointSender | undefined;
  /**
   * The leadership state of a cluster node. If it is set, closing the engine leaves the base tree
   * open.
   */
  readonly leading?: LeaderShardOptions | undefined;
  /** Returns the first record of the log that a continuous backup still needs. */
  readonly logNeededFrom?: (() => LogIndex) | undefined;
  /** The file that records events in progress for crash recovery, if there is one. */
  readonly marks?: FileWriter | undefined;
  /** True if the caller owns the base tree, so that the engine must not close it. */
  readonly isBaseLent?: boolean;
  /** If true, quotas are not enforced, as in the embedded library. */
  readonly ignoresQuotas?: boolean | undefined;
  /**
   * The clock for query timeouts on a follower, whose `clock` fires no timers. Defaults to `clock`.
   */
  readonly queryClock?: Clock | undefined;
}

/** The dependencies of a follower's engine, which neither writes nor runs timers. */
export interface FollowerEngineDependencies extends Pick<
  EngineDependencies,
  "base" | "clock" | "random" | "settings" | "metrics" | "warn" | "pressure"
> {
  readonly rows: FollowerSnapshotSource;
  readonly spillFiles?: SpillFileManager | undefined;
}
