/**
 * Backs up a stopped node that has several shards. The shards were aligned
 * (offline/align-shards.ts), so their stores already form a consistent cut and no log is needed.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { nodeStateFile } from "../../cluster/node-file.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import type { Disk } from "../../ports/disk.ts";
import { listNonMetaShards, shardDirectory } from "../layout/directories.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { shardedBackupBlocks } from "./blocks-of-shards.ts";
import type { ShardLogSource } from "./blocks-of-shards.ts";

/** Returns the backup's blocks. Rejects with INVALID_ARGUMENT if the shards were not aligned. */
export async function stoppedShardBackupBlocks(
  dataDir: string,
  disk: Disk,
): Promise<AsyncGenerator<BackupBlock, void>> {
  const further = await listNonMetaShards(disk, dataDir);
  const before = await recordedCut(disk, dataDir, further);
  const logs: ShardLogSource<number> = {
    hold: async (shard) => shard,
    release: () => {},
    async cut(all) {
      // Read the shutdown positions again, to detect a node that was started during the backup.
      const now = await recordedCut(disk, dataDir, further);
      return all.map(({ log: shard, after, needed }) => {
        const last = must(before[shard]);
        const indexes = [after, needed, now[shard]?.index];
        if (indexes.some((index) => index !== last.index)) throw notAligned(dataDir);
        return async () => ({ first: last.index + 1, blocks: emptyLog(last) });
      });
    },
    further: () => listNonMetaShards(disk, dataDir),
  };
  return shardedBackupBlocks({ dataDir, further }, logs, disk);
}

async function recordedCut(disk: Disk, dataDir: string, further: readonly number[]) {
  const cut = (await nodeStateFile(disk, dataDir).read())?.cut ?? [];
  if (cut.length !== further.length + 1) throw notAligned(dataDir);
  const positions: LogPosition[] = [];
  for (const shard of [META_SHARD, ...further]) {
    const { stopped } = (await nodeStateFile(disk, shardDirectory(dataDir, shard)).read()) ?? {};
    if (stopped === undefined || stopped.position.index !== cut[shard]) throw notAligned(dataDir);
    positions.push(stopped.position);
  }
  return positions;
}

async function* emptyLog(last: LogPosition): AsyncGenerator<BackupBlock, void> {
  yield { kind: "log", before: last, needed: last.index };
  yield { kind: "end", last, time: last.time };
}

function notAligned(dataDir: string): CronosError {
  const state =
    `${dataDir} belongs to a cluster node that lacks shards, ` +
    "or whose shards are at different points in time";
  const advice = "use the HTTP address of a running node, such as http://localhost:8080";
  return new CronosError("INVALID_ARGUMENT", `${state}: ${advice}`, { details: { dataDir } });
}
