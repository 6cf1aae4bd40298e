/**
 * Makes a backup in one file of a cluster, on any of its nodes that runs: the store of that node,
 * and the log behind it from the stream that all share. It is the backup of a single server, byte
 * for byte, so it is restored as one.
 *
 * A node that follows may be behind, but the log is read to its end: the backup has all that any
 * leader acknowledged before it began.
 */
import type { BackupBlock } from "./backup-blocks.ts";
import { encodeBackup, failedBackup } from "./encode-backup.ts";
import { checkSameShards, continuing } from "./increment.ts";
import type { BackupEnd } from "./increment.ts";
import { extentOf, nodeLogBlocks, overtaken } from "./node-log-blocks.ts";
import { nodeShardBlocks } from "./node-shard-blocks.ts";
import type { NodeBackupParts, NodeShard } from "./node-shard-blocks.ts";
import { storeBlocks } from "./store-blocks.ts";

export type { NodeBackupParts };

/** With `since`, only of the log behind it. What fails is told at the end of the backup. */
export async function* createNodeBackup(
  dataDir: string,
  parts: NodeBackupParts,
  since?: BackupEnd,
): AsyncGenerator<Uint8Array, void> {
  let further: readonly NodeShard[];
  try {
    further = (await parts.further?.()) ?? [];
  } catch (error) {
    return yield* failedBackup(error);
  }
  if (further.length > 0) {
    return yield* encodeBackup(nodeShardBlocks({ dataDir, further, since }, parts), "shards");
  }
  yield* encodeBackup(since === undefined ? allBlocks(dataDir, parts) : newerBlocks(parts, since));
}

async function* allBlocks(
  dataDir: string,
  { disk, clock, holdLog }: NodeBackupParts,
): AsyncGenerator<BackupBlock, void> {
  const log = holdLog();
  try {
    const { min, max } = yield* storeBlocks(dataDir, disk);
    const needed = Math.max(max, log.wholeFrom);
    const extent = await extentOf(log, clock, Math.max(needed, log.newest));
    yield* nodeLogBlocks({ log, clock, extent }, { after: min, needed, to: extent.head.index });
  } catch (error) {
    throw overtaken(error);
  } finally {
    log.release();
  }
}

async function* newerBlocks(
  { clock, holdLog }: NodeBackupParts,
  since: BackupEnd,
): AsyncGenerator<BackupBlock, void> {
  checkSameShards([], since);
  const log = holdLog(since.index);
  try {
    const extent = await extentOf(log, clock, log.newest);
    const to = extent.head.index;
    const range = { after: Math.min(since.index, to), needed: 0, to };
    const first = extent.runs?.first ?? 1;
    yield* continuing(nodeLogBlocks({ log, clock, extent }, range), { first, since });
  } finally {
    log.release();
  }
}
