/** Starts the continuous backup of a database on the real disk. */
import { join, resolve, sep } from "node:path";
import { RealDisk } from "../../../ports/real-disk.ts";
import { RealRandom } from "../../../ports/real-random.ts";
import { connectToTarget } from "./backup-target.ts";
import type { BackupTarget } from "./backup-target.ts";
import { ContinuousBackup } from "./continuous-backup.ts";
import type { ContinuousBackupDependencies } from "./continuous-backup.ts";
import { readBackupProgress } from "./progress-file.ts";

export type BackedUpDatabase = Omit<
  ContinuousBackupDependencies,
  "store" | "codec" | "disk" | "random"
>;

/** It does not wait for the store, so an outage does not delay the start. */
export async function startContinuousBackup(
  target: BackupTarget,
  database: BackedUpDatabase,
): Promise<ContinuousBackup> {
  const { dataDir, clock, log } = database;
  const { location } = target;
  const disk = new RealDisk();
  if (typeof location === "string") {
    if (join(location, sep).startsWith(join(resolve(dataDir), sep)))
      log.warn(`${location} is in the data directory: the backups would be lost with the database`);
    // Later, a missing directory means that its disk is not mounted. The rounds report any failure.
    const isFirstUse = readBackupProgress(disk, dataDir) === undefined;
    if (isFirstUse) await disk.makeDirectory(location).catch(() => {});
  }
  const store = await connectToTarget(target, { clock, warn: log.warn });
  return new ContinuousBackup({ ...database, ...store, disk, random: new RealRandom() });
}
