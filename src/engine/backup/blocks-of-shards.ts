/**
 * Orders the blocks of a sharded backup, regardless of where the logs are kept: first all stores,
 * then all logs up to a consistent cut, with the meta shard last. An incremental backup has no
 * stores.
 *
 * The cut is a state that a crash could have left. If it includes a record, it also includes the
 * records on other shards that caused it. A cross-shard transaction is therefore either complete in
 * the backup or rolled back on the first start.
 */
import { must } from "../../base/assert.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { StoreFileChunks } from "../../cluster/log-retention.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Disk } from "../../ports/disk.ts";
import { shardDirectory } from "../layout/directories.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import {
  checkSameShards,
  incrementalBackupBlocks,
  lastRecordOfShard,
  formatShards,
} from "./increment.ts";
import type { BackupEndPosition } from "./increment.ts";
import { readStoreFileChunks } from "./store-blocks.ts";

export interface ShardedBackupOptions {
  readonly dataDir: string;
  /** The numbers of all shards except the meta shard. */
  readonly further: readonly number[];
  readonly since?: BackupEndPosition | undefined;
}

export interface RetainedShardLog<Log> {
  readonly log: Log;
  /** The backup contains the records after this index. */
  readonly after: number;
  /** The index of the newest record that the store reflects, or 0 if no store was copied. */
  readonly needed: number;
}

/**
 * Opens a shard's log for reading up to the backup's end point (the cut). It is called just before
 * the log is copied, because the log may have been trimmed since that point was chosen.
 */
export type BackupLogOpener = () => Promise<{
  /** The index of the oldest record still in the log. */
  readonly first: number;
  /** The log's blocks, from the "log" block to the "end" block. */
  readonly blocks: AsyncIterable<BackupBlock>;
}>;

export interface ShardLogSource<Log> {
  /**
   * Prevents trimming of the records after `after`, or by default of those not yet in the store.
   */
  hold(shard: number, after: number | undefined): Promise<Log>;
  release(log: Log): Promise<void> | void;
  /** Reads the store from another node. Returns undefined if it is in the local data directory. */
  remoteStore?(log: Log): StoreFileChunks | undefined;
  /**
   * Chooses where each shard's log ends in the backup, so that the shards are consistent and every
   * write acknowledged so far is included.
   */
  cut(all: readonly RetainedShardLog<Log>[]): Promise<readonly BackupLogOpener[]>;
  /** Returns the current numbers of all shards except the meta shard. */
  further(): Promise<readonly number[]>;
}

export async function* shardedBackupBlocks<Log>(
  { dataDir, further, since }: ShardedBackupOptions,
  logs: ShardLogSource<Log>,
  disk: Disk,
): AsyncGenerator<BackupBlock, void> {
  checkSameShards(further, since);
  const shards = [...further, META_SHARD];
  const ends = shards.map((shard) => since && must(lastRecordOfShard(since, shard)));
  const held: Log[] = [];
  try {
    const all: RetainedShardLog<Log>[] = [];
    for (const [at, shard] of shards.entries()) {
      const after = ends[at]?.index;
      const log = await logs.hold(shard, after);
      held.push(log);
      // An incremental backup sets `needed` to 0, so that a log which ends before the previous
      // backup is reported as a different log rather than a damaged one.
      if (after !== undefined) all.push({ log, after, needed: 0 });
      else {
        yield { kind: "shard", shard };
        const store =
          logs.remoteStore?.(log) ?? readStoreFileChunks(shardDirectory(dataDir, shard), disk);
        const { min, max } = yield* store;
        all.push({ log, after: min, needed: max });
      }
    }
    const cut = await logs.cut(all);
    if (formatShards(await logs.further()) !== formatShards(further)) {
      throw new CronosError("CONFLICT", "Shards were added or removed meanwhile");
    }
    for (const [at, shard] of shards.entries()) {
      const { first, blocks } = await must(cut[at])();
      const end = ends[at];
      yield* logOfShard(
        shard,
        end ? incrementalBackupBlocks(blocks, { first, since: end }) : blocks,
      );
    }
  } finally {
    for (const log of held) await logs.release(log);
  }
}

async function* logOfShard(
  shard: number,
  blocks: AsyncIterable<BackupBlock>,
): AsyncGenerator<BackupBlock, void> {
  yield { kind: "shard", shard };
  try {
    for await (const block of blocks) {
      yield block.kind === "end" && shard !== META_SHARD ? { ...block, kind: "shard end" } : block;
    }
  } catch (cause) {
    const { code, message, details } = toCronosError(cause);
    throw new CronosError(code, `Shard ${shard}: ${message}`, { cause, details });
  }
}
