/**
 * Copies the directory of a cluster's node that was stopped in order: all its rows are there. The
 * copy stands alone; its log begins where that of the node ended.
 */
import { notStopped, whereStopped } from "../../cluster/stopped-node.ts";
import { unfinishedLog } from "../../engine/backup/unfinished-copy.ts";
import { beginLog } from "../../log/segments/begin-log.ts";
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";

interface NodeBackup {
  readonly disk: Disk;
  readonly random: Random;
  /** Copies the rows; resolves with the newest record in them. */
  readonly copyRows: () => Promise<number>;
}

/** Resolves with the last record in the copy. Throws INVALID_ARGUMENT while the node runs. */
export async function backupNode(
  { dataDir, to }: { readonly dataDir: string; readonly to: string },
  { disk, random, copyRows }: NodeBackup,
): Promise<number> {
  const before = await whereStopped(disk, dataDir);
  const applied = await copyRows();
  // The node may have been started meanwhile.
  const stopped = await whereStopped(disk, dataDir);
  const { position } = stopped;
  if (applied !== position.index || before.position.index !== applied) throw notStopped(dataDir);
  await beginLog(disk, { directory: unfinishedLog(to), before: position, random });
  return applied;
}
