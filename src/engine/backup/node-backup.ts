/**
 * Creates a single-file backup of a cluster on any running node. It contains that node's store,
 * followed by the newer records from the shared stream. The format is identical to a single
 * server's backup, so it is restored in the same way.
 *
 * A follower may lag, but the log is read to its end. The backup therefore contains every write
 * that any leader acknowledged before it began.
 */
import type { BackupBlock } from "./backup-blocks.ts";
import { encodeBackup, encodeFailedBackup } from "./encode-backup.ts";
import { checkSameShards, incrementalBackupBlocks } from "./increment.ts";
import type { BackupEndPosition } from "./increment.ts";
import {
  readLogExtent,
  clusterLogBackupBlocks,
  explainTrimmedLogError,
} from "./node-log-blocks.ts";
import { clusterShardBackupBlocks } from "./node-shard-blocks.ts";
import type { NodeBackupDependencies, ShardLogRetainer } from "./node-shard-blocks.ts";
import { readStoreFileChunks } from "./store-blocks.ts";

export type { NodeBackupDependencies };

/**
 * Streams a backup, which is incremental if `since` is given. A failure is recorded in the final
 * block.
 */
export async function* createNodeBackup(
  dataDir: string,
  deps: NodeBackupDependencies,
  since?: BackupEndPosition,
): AsyncGenerator<Uint8Array, void> {
  let further: readonly ShardLogRetainer[];
  try {
    further = (await deps.further?.()) ?? [];
  } catch (error) {
    if (deps.throwsErrors === true) throw error;
    return yield* encodeFailedBackup(error);
  }
  if (further.length > 0) {
    return yield* encodeBackup(
      clusterShardBackupBlocks({ dataDir, further, since }, deps),
      "shards",
      deps,
    );
  }
  const blocks = since === undefined ? allBlocks(dataDir, deps) : newerBlocks(deps, since);
  yield* encodeBackup(blocks, "one", deps);
}

async function* allBlocks(
  dataDir: string,
  { disk, clock, holdLog }: NodeBackupDependencies,
): AsyncGenerator<BackupBlock, void> {
  const log = holdLog();
  try {
    const { min, max } = yield* readStoreFileChunks(dataDir, disk);
    const needed = Math.max(max, log.wholeFrom);
    const extent = await readLogExtent(log, clock, Math.max(needed, log.newest));
    yield* clusterLogBackupBlocks(
      { log, clock, extent },
      { after: min, needed, to: extent.head.index },
    );
  } catch (error) {
    throw explainTrimmedLogError(error);
  } finally {
    log.release();
  }
}

async function* newerBlocks(
  { clock, holdLog }: NodeBackupDependencies,
  since: BackupEndPosition,
): AsyncGenerator<BackupBlock, void> {
  checkSameShards([], since);
  const log = holdLog(since.index);
  try {
    const extent = await readLogExtent(log, clock, log.newest);
    const to = extent.head.index;
    const range = { after: Math.min(since.index, to), needed: 0, to };
    const first = extent.runs?.first ?? 1;
    yield* incrementalBackupBlocks(clusterLogBackupBlocks({ log, clock, extent }, range), {
      first,
      since,
    });
  } finally {
    log.release();
  }
}
