/** Restores or verifies backup files. */
import { readBackups } from "../../engine/backup/read-backup.ts";
import type { BackupSummary, NamedBackup } from "../../engine/backup/read-backup.ts";
import { checkRestorableTime, restoreBackup } from "../../engine/backup/restore-backup.ts";
import type { RestoreOptions } from "../../engine/backup/restore-backup.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { emptyDirectory } from "../../engine/backup/empty-directory.ts";
import { openBackup } from "./open-backup.ts";

/** Verifies the backup files and checks that they cover the time `at`, without writing anything. */
export async function verifyBackupFiles(
  paths: readonly string[],
  at?: number,
): Promise<BackupSummary> {
  const summary = await readBackups(await openAll(paths));
  if (at !== undefined) checkRestorableTime(at, summary);
  return summary;
}

export async function restoreBackupFiles(
  paths: readonly string[],
  options: RestoreOptions,
): Promise<BackupSummary> {
  const parts = { disk: new RealDisk(), random: new RealRandom(), empty: emptyDirectory };
  return restoreBackup(await openAll(paths), options, parts);
}

function openAll(paths: readonly string[]): Promise<NamedBackup[]> {
  return Promise.all(paths.map(openBackup));
}
