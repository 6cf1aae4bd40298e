/**
 * Backs up a sharded cluster from any running node: the store of one replica of each shard,
 * followed by the newer records from each shard's stream. The leaders' clocks differ, so a
 * timestamp does not define a consistent cut; causal-cut.ts finds one instead.
 */
import { must } from "../../base/assert.ts";
import type { LogRetentionHandle } from "../../cluster/log-retention.ts";
import type { Clock } from "../../ports/clock.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { shardedBackupBlocks } from "./blocks-of-shards.ts";
import type {
  BackupLogOpener,
  RetainedShardLog,
  ShardLogSource,
  ShardedBackupOptions,
} from "./blocks-of-shards.ts";
import { findCausalCut } from "./causal-cut.ts";
import { StreamLogTimestampReader } from "./stream-log-timestamp-reader.ts";
import {
  readLogExtent,
  clusterLogBackupBlocks,
  explainTrimmedLogError,
} from "./node-log-blocks.ts";
import type { BackupDependencies } from "./record-blocks.ts";

export interface ShardLogRetainer {
  readonly shard: number;
  /**
   * Prevents trimming of the shard's log; see ClusterNode.holdLog(). A backup also calls this
   * repeatedly to learn the newest record.
   */
  readonly holdLog: (after?: number) => Promise<LogRetentionHandle>;
}

export interface NodeBackupDependencies extends BackupDependencies {
  /** Prevents trimming of the meta shard's log. See ClusterNode.holdLog(). */
  readonly holdLog: (after?: number) => LogRetentionHandle;
  /** Returns all current shards except the meta shard. The list must be complete. */
  readonly further?: () => Promise<readonly ShardLogRetainer[]>;
}

interface Hold {
  readonly held: LogRetentionHandle;
  readonly again: () => Promise<LogRetentionHandle>;
}

export async function* clusterShardBackupBlocks(
  backup: Omit<ShardedBackupOptions, "further"> & { readonly further: readonly ShardLogRetainer[] },
  deps: NodeBackupDependencies,
): AsyncGenerator<BackupBlock, void> {
  const isFull = backup.since === undefined;
  const logs: ShardLogSource<Hold> = {
    async hold(shard, after) {
      const { holdLog } = backup.further.find((each) => each.shard === shard) ?? deps;
      const again = async (): Promise<LogRetentionHandle> => holdLog(after);
      return { held: await again(), again };
    },
    release: ({ held }) => held.release(),
    remoteStore: ({ held }) => held.readStore?.(),
    async cut(all) {
      const time = deps.clock.now();
      const streams = all.map((each) => new RetainedStreamLog(each, deps.clock, isFull));
      const cut = await findCausalCut(streams, deps.clock);
      return streams.map((log, at) => () => log.upTo(must(cut[at]), time));
    },
    further: async () => numbersOf((await deps.further?.()) ?? []),
  };
  try {
    yield* shardedBackupBlocks({ ...backup, further: numbersOf(backup.further) }, logs, deps.disk);
  } catch (error) {
    throw isFull ? explainTrimmedLogError(error) : error;
  }
}

function numbersOf(shards: readonly ShardLogRetainer[]): number[] {
  return shards.map(({ shard }) => shard).sort((a, b) => a - b);
}

class RetainedStreamLog extends StreamLogTimestampReader {
  readonly #held: LogRetentionHandle;
  readonly #clock: Clock;
  readonly #after: number;
  readonly #needed: number;

  constructor({ log, after, needed }: RetainedShardLog<Hold>, clock: Clock, isFull: boolean) {
    const least = isFull ? Math.max(needed, log.held.wholeFrom) : needed;
    super(log.held.stream, clock, async () => {
      const newestIndex = await log.again();
      newestIndex.release();
      return Math.max(least, newestIndex.newest);
    });
    this.#held = log.held;
    this.#clock = clock;
    this.#after = after;
    this.#needed = least;
  }

  async upTo(to: number, time: number): ReturnType<BackupLogOpener> {
    const extent = { ...(await readLogExtent(this.#held, this.#clock, to)), time };
    // Start no later than the log's end. A log that ends before the previous backup is then
    // recognized as a different log by its last record.
    const after = Math.min(this.#after, to);
    const source = { log: this.#held, clock: this.#clock, extent };
    const blocks = clusterLogBackupBlocks(source, { after, needed: this.#needed, to });
    return { first: extent.runs?.first ?? 1, blocks };
  }
}
