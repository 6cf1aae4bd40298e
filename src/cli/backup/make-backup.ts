/** Creates a backup on the local disk, either as a single file or as a data directory. */
import { CronosError } from "../../base/errors.ts";
import { createBackup } from "../../engine/backup/create-backup.ts";
import { endOfBackup, readBackup } from "../../engine/backup/read-backup.ts";
import type { BackupSummary } from "../../engine/backup/read-backup.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { copyLmdbTree } from "../../store/lmdb/copy-lmdb-tree.ts";
import { backupDataDirectory } from "./backup-data.ts";
import { isServerAddress } from "./backup-kind.ts";
import { emptyDirectory } from "../../engine/backup/empty-directory.ts";
import { openBackup } from "./open-backup.ts";
import { withProgress } from "./progress.ts";
import { downloadBackup } from "./remote-backup.ts";
import { saveToFile, saveToStream } from "./save-backup.ts";
import { restoreBackup } from "../../engine/backup/restore-backup.ts";
import { listNonMetaShards, isShardedNode } from "../../engine/layout/directories.ts";

/** Copies a data directory. Resolves with the index of the last log record that was copied. */
export async function backupToDirectory(dataDir: string, to: string): Promise<number> {
  const parts = {
    disk: new RealDisk(),
    clock: new RealClock(),
    random: new RealRandom(),
    copyTree: copyLmdbTree,
    empty: emptyDirectory,
  };
  const further = await listNonMetaShards(parts.disk, dataDir);
  if (further.length === 0 && !(await isShardedNode(parts.disk, dataDir))) {
    return backupDataDirectory({ dataDir, to }, parts);
  }
  const backup = { name: dataDir, chunks: await createBackup(dataDir, parts) };
  return (await restoreBackup([backup], { to }, parts)).last.index;
}

export interface FileBackupOptions {
  /** The path of a data directory, or the address of a server. */
  readonly from: string;
  /** A new file, or - for standard output. */
  readonly to: string;
  /** The path of an earlier backup. If set, only the log records after that backup are copied. */
  readonly since?: string | undefined;
}

export async function backupToFile({ from, to, since }: FileBackupOptions): Promise<BackupSummary> {
  const disk = new RealDisk();
  const clock = new RealClock();
  if (to === "-" && process.stdout.isTTY) {
    const text = "Cannot write a backup to a terminal: name a file, or use a pipe";
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  const before = since === undefined ? undefined : await readBackup(await openBackup(since));
  const end = before && endOfBackup(before);
  const chunks = (await isServerAddress(from))
    ? await downloadBackup(from, end)
    : await createBackup(from, { disk, clock }, end);
  const shown = withProgress(chunks, { terminal: process.stderr, clock });
  return to === "-" ? saveToStream(shown, process.stdout) : saveToFile(shown, to, disk);
}
