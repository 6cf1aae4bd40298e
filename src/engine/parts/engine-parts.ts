/** What an open database is made of. */
import type { Log } from "../../log/log.ts";
import type { Clock } from "../../ports/clock.ts";
import type { FileWriter } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import type { DiskSpace } from "../../shard/disk-reserve.ts";
import type { FollowedRows } from "../../shard/following-shard.ts";
import type { LeadingParts } from "../../shard/shard-options.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import type { SpillFiles } from "../common/spill-files.ts";
import type { SendPoints } from "../series/standing/subscription-sender.ts";
import type { EngineSettings } from "../common/settings.ts";

/** The parts an engine is made of; close() closes the log and the tree and calls `release`. */
export interface EngineParts {
  readonly log: Log;
  readonly base: BaseTree;
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: EngineSettings;
  readonly metrics: EngineMetrics;
  /** Receives warnings for the operator: a full disk, a flush that failed. */
  readonly warn: (message: string) => void;
  readonly release: () => Promise<void>;
  /** Free bytes where the database is; 0 if it is nowhere. */
  readonly freeBytes: () => Promise<number>;
  /** The disk that log and base tree fill; absent: they are not on one. */
  readonly disk?: DiskSpace | undefined;
  /** For sorts and groups that do not fit into memory; absent: they fail. */
  readonly spillFiles?: SpillFiles | undefined;
  /** Sends points of subscriptions; without it they wait. */
  readonly sendPoints?: SendPoints | undefined;
  /** On a node of a cluster: what it has while it leads. The base tree stays open behind it. */
  readonly leading?: LeadingParts | undefined;
  /** Where marks of events in work are kept; absent: the database ends with the process. */
  readonly marks?: FileWriter | undefined;
  /** The base tree belongs to somebody else, who closes it. */
  readonly isBaseLent?: boolean;
  /** Quotas are not enforced, as in the embedded library. */
  readonly ignoresQuotas?: boolean | undefined;
  /** Limits the time of queries, where `clock` wakes nobody. Default: `clock`. */
  readonly queryClock?: Clock | undefined;
}

/** What the database of a node that follows is made of. It neither writes nor wakes anything. */
export interface FollowingParts extends Pick<
  EngineParts,
  "base" | "clock" | "random" | "settings" | "metrics" | "warn"
> {
  readonly rows: FollowedRows;
  readonly spillFiles?: SpillFiles | undefined;
}
