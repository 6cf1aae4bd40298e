/**
 * Backs up several shards on one machine while they are being written to.
 *
 * The shards share a clock, so a timestamp defines a consistent cut (blocks-of-shards.ts). A record
 * caused by another shard is written after its cause is in that shard's log, and never has an
 * earlier timestamp (cluster/shard-link.ts).
 */
import { CronosError } from "../../base/errors.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import { pinnedFilesMax, PinnedSegments } from "../../log/segments/pinned-segments.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import { readLogEndIndex } from "../../log/segments/log-end.ts";
import { listNonMetaShards, shardDirectory } from "../layout/directories.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { shardedBackupBlocks } from "./blocks-of-shards.ts";
import type {
  BackupLogOpener,
  RetainedShardLog,
  ShardLogSource,
  ShardedBackupOptions,
} from "./blocks-of-shards.ts";
import { logRecordBackupBlocks } from "./record-blocks.ts";
import type { BackupDependencies } from "./record-blocks.ts";

export function localShardBackupBlocks(
  backup: ShardedBackupOptions,
  deps: BackupDependencies,
): AsyncGenerator<BackupBlock, void> {
  const parts = { ...deps, filesMax: pinnedFilesMax(backup.further.length + 1) };
  const logs: ShardLogSource<PinnedSegments> = {
    hold: (shard) => holdSegments(shardDirectory(backup.dataDir, shard), parts),
    release: (segments) => segments.close(),
    cut: (all) => cutNow(all, deps),
    further: () => listNonMetaShards(deps.disk, backup.dataDir),
  };
  return shardedBackupBlocks(backup, logs, deps.disk);
}

async function holdSegments(
  path: string,
  deps: BackupDependencies & { readonly filesMax: number },
): Promise<PinnedSegments> {
  const directory = await findLogDirectory(deps.disk, path);
  if (directory === undefined) throw missingFileError(`Shard in ${path} has no log`, path);
  const segments = new PinnedSegments({ ...deps, directory });
  await segments.follow().catch(async (error: unknown) => {
    await segments.close();
    throw error;
  });
  return segments;
}

async function cutNow(
  all: readonly RetainedShardLog<PinnedSegments>[],
  deps: BackupDependencies,
): Promise<BackupLogOpener[]> {
  const ranges = [];
  for (const each of all) {
    const known = (await readLogEndIndex(deps.disk, each.log.directory)) ?? 0;
    ranges.push({ ...each, target: Math.max(each.needed, known) });
  }
  const time = await waitUntilNowHasPassed(deps);
  return ranges.map(({ log, ...range }) => {
    async function* blocks(): AsyncGenerator<BackupBlock, void> {
      const last = yield* logRecordBackupBlocks(log, deps.clock, { ...range, untilTime: time });
      if (last.time > time) throw clockBehind(last.time - time);
      yield { kind: "end", last, time };
    }
    return async () => ({ first: log.indexes[0] ?? 0, blocks: blocks() });
  });
}

/** Returns the current time, after waiting until no new record can get that timestamp. */
async function waitUntilNowHasPassed({ clock }: BackupDependencies): Promise<number> {
  const time = clock.now();
  const alive = clock.keepAlive();
  await new Promise<void>((resolve) => clock.at(time + 1, resolve));
  alive.cancel();
  return time;
}

function clockBehind(ms: number): CronosError {
  const state = `The clock is ${ms} ms behind the newest record`;
  return new CronosError("UNAVAILABLE", `${state}: no consistent backup is possible until then`);
}
