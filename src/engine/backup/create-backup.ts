/**
 * Creates a single-file backup of a database while this or another process may be writing to it.
 *
 * The log is read last, so it contains whatever the copied store lacks, and replaying it makes the
 * store's files consistent. Segments are held open in case they are deleted during the backup.
 *
 * Running cluster nodes are backed up by node-backup.ts instead.
 */
import { resolve } from "node:path";
import { CronosError } from "../../base/errors.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { readShutdownPosition } from "../../cluster/stopped-node.ts";
import { PinnedSegments } from "../../log/segments/pinned-segments.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import { readLogEndIndex } from "../../log/segments/log-end.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { encodeBackup } from "./encode-backup.ts";
import { checkSameShards, incrementalBackupBlocks } from "./increment.ts";
import type { BackupEndPosition } from "./increment.ts";
import { readStoreFileChunks } from "./store-blocks.ts";
import { listNonMetaShards, isShardedNode, shardDirectory } from "../layout/directories.ts";
import { refuseUnfinishedRepair } from "../layout/unfinished-repair.ts";
import { logRecordBackupBlocks } from "./record-blocks.ts";
import type { BackupDependencies } from "./record-blocks.ts";
import { localShardBackupBlocks } from "./shard-blocks.ts";
import { stoppedShardBackupBlocks } from "./stopped-shard-blocks.ts";

export type { BackupDependencies };

/**
 * Streams a backup of the database in `dataDir`. With `since`, the backup is incremental and
 * contains only newer log records. Rejects with NOT_FOUND if there is no database. A later failure
 * is recorded in the final block and makes the backup invalid.
 */
export async function createBackup(
  dataDir: string,
  deps: BackupDependencies,
  since?: BackupEndPosition,
): Promise<AsyncGenerator<Uint8Array, void>> {
  const [, whole] = /^(.*)\/shards\/[1-9]\d?$/.exec(resolve(dataDir)) ?? [];
  if (whole !== undefined && (await findLogDirectory(deps.disk, whole)) !== undefined) {
    const text = `${dataDir} is only one shard of a database: name ${whole}, for all of them`;
    throw new CronosError("INVALID_ARGUMENT", text, { details: { dataDir } });
  }
  const further = await listNonMetaShards(deps.disk, dataDir);
  for (const shard of [META_SHARD, ...further])
    await refuseUnfinishedRepair(deps.disk, shardDirectory(dataDir, shard));
  const directory = await findLogDirectory(deps.disk, dataDir);
  if (further.length > 0 || (await isShardedNode(deps.disk, dataDir))) {
    if (directory === undefined && (await deps.disk.exists(`${dataDir}/node`))) {
      if (since !== undefined) throw withoutLog(dataDir);
      return encodeBackup(await stoppedShardBackupBlocks(dataDir, deps.disk), "shards", deps);
    }
    checkSameShards(further, since);
    return encodeBackup(localShardBackupBlocks({ dataDir, further, since }, deps), "shards", deps);
  }
  if (directory !== undefined) {
    checkSameShards(further, since);
    return encodeBackup(databaseBlocks({ dataDir, directory }, deps, since), "one", deps);
  }
  if (!(await deps.disk.exists(`${dataDir}/node`))) {
    throw new CronosError("NOT_FOUND", `No database in ${dataDir}`, { details: { dataDir } });
  }
  await readShutdownPosition(deps.disk, dataDir);
  if (since !== undefined) throw withoutLog(dataDir);
  return encodeBackup(nodeBlocks(dataDir, deps), "one", deps);
}

function withoutLog(dataDir: string): CronosError {
  const advice = "use the HTTP address of a running node";
  const text = `${dataDir} belongs to a node of a cluster and has no log of its own: ${advice}`;
  return new CronosError("INVALID_ARGUMENT", text, { details: { dataDir } });
}

async function* databaseBlocks(
  { dataDir, directory }: { readonly dataDir: string; readonly directory: string },
  deps: BackupDependencies,
  since: BackupEndPosition | undefined,
): AsyncGenerator<BackupBlock, void> {
  const segments = new PinnedSegments({ ...deps, directory });
  try {
    await segments.follow();
    if (since === undefined) {
      const { min, max } = yield* readStoreFileChunks(dataDir, deps.disk);
      return yield* logBlocks(segments, deps, { after: min, needed: max });
    }
    const [first = 0] = segments.indexes;
    // Pass `needed: 0`, so that a log which ends before `since` is reported as a different log
    // rather than a damaged one.
    const blocks = logBlocks(segments, deps, { after: since.index, needed: 0 });
    yield* incrementalBackupBlocks(blocks, { first, since });
  } finally {
    await segments.close();
  }
}

/**
 * Yields the blocks for a cluster node that was shut down cleanly, so that all its rows are in the
 * store.
 */
async function* nodeBlocks(
  dataDir: string,
  deps: BackupDependencies,
): AsyncGenerator<BackupBlock, void> {
  const { position } = await readShutdownPosition(deps.disk, dataDir);
  const { min, max } = yield* readStoreFileChunks(dataDir, deps.disk);
  // Read the shutdown position again, to detect a node that was started while its files were
  // copied.
  const after = await readShutdownPosition(deps.disk, dataDir);
  if (min !== position.index || max !== position.index || after.position.index !== min) {
    throw new CronosError("CONFLICT", `The node in ${dataDir} was started meanwhile`);
  }
  yield { kind: "log", before: position, needed: position.index };
  yield { kind: "end", last: position, time: position.time };
}

/** Yields the log from the record following `after` to its current end. */
async function* logBlocks(
  segments: PinnedSegments,
  { disk, clock }: BackupDependencies,
  { after, needed }: { readonly after: number; readonly needed: number },
): AsyncGenerator<BackupBlock, void> {
  const time = clock.now();
  const known = (await readLogEndIndex(disk, segments.directory)) ?? 0;
  const range = { after, needed, target: Math.max(known, needed), untilTime: time };
  yield { kind: "end", last: yield* logRecordBackupBlocks(segments, clock, range), time };
}
