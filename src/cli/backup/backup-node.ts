/**
 * Copies the data directory of a cluster node that was shut down cleanly, so that its store
 * contains all rows. The copy is a standalone database whose log starts where the node's log ended.
 */
import { notStoppedError, readShutdownPosition } from "../../cluster/stopped-node.ts";
import { unfinishedLogPath } from "../../engine/backup/unfinished-copy.ts";
import { createEmptyLogAfter } from "../../log/segments/begin-log.ts";
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";

interface NodeBackup {
  readonly disk: Disk;
  readonly random: Random;
  /** Copies the store and returns the index of the last record applied to it. */
  readonly copyRows: () => Promise<number>;
}

/** Resolves with the last record in the copy. Throws INVALID_ARGUMENT while the node runs. */
export async function backupClusterNode(
  { dataDir, to }: { readonly dataDir: string; readonly to: string },
  { disk, random, copyRows }: NodeBackup,
): Promise<number> {
  const before = await readShutdownPosition(disk, dataDir);
  const applied = await copyRows();
  // Read the shutdown position again, to detect a node that was started during the copy.
  const stopped = await readShutdownPosition(disk, dataDir);
  const { position } = stopped;
  if (applied !== position.index || before.position.index !== applied)
    throw notStoppedError(dataDir);
  await createEmptyLogAfter(disk, { directory: unfinishedLogPath(to), before: position, random });
  return applied;
}
