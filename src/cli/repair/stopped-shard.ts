/** Opens the shard of a stopped database without an engine, so that no background work runs. */
import { epoch } from "../../base/ids.ts";
import { resolveEngineSettings } from "../../engine/common/settings.ts";
import { openLogDirectory } from "../../log/segments/log-directory.ts";
import { openSegmentLog } from "../../log/segments/segment-log.ts";
import type { Log } from "../../log/log.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import { Shard } from "../../shard/shard.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import { TreeRewoundToLogStart } from "./rewound-tree.ts";

interface OfflineShardOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly openStore: (directory: string) => Promise<BaseTree>;
  /** If true, the whole log is replayed, including the records that the store already contains. */
  readonly isRewound?: boolean;
}

/**
 * Opens a stopped database's shard for the duration of a callback. The caller must hold the
 * directory's lock.
 */
export async function withOfflineShard<T>(
  dataDir: string,
  options: OfflineShardOptions,
  work: (shard: Shard, log: Log) => Promise<T>,
): Promise<T> {
  const log = await openSegmentLog(await openLogDirectory(options.disk, dataDir), options);
  try {
    const tree = await options.openStore(`${dataDir}/store`);
    const base = options.isRewound === true ? new TreeRewoundToLogStart(tree, log.first) : tree;
    try {
      const { memtableBytes: memtableBytesMax } = resolveEngineSettings({});
      const settings = { epoch: epoch(log.headEpoch), groupCommit: true, memtableBytesMax };
      const shard = await Shard.open({ log, base, clock: options.clock, ...settings });
      try {
        return await work(shard, log);
      } finally {
        await shard.close();
      }
    } finally {
      await base.close();
    }
  } finally {
    await log.close();
  }
}
