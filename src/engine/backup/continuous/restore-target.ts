/** Restores from a continuous backup on the real disk: on request, or at a start without data. */
import { CancellationSource } from "../../../base/cancellation.ts";
import { CronosError, toCronosError } from "../../../base/errors.ts";
import { findLogDirectory } from "../../../log/segments/log-directory.ts";
import type { Disk } from "../../../ports/disk.ts";
import { RealClock } from "../../../ports/real-clock.ts";
import { RealDisk } from "../../../ports/real-disk.ts";
import { RealRandom } from "../../../ports/real-random.ts";
import { explainDirectoryErrors } from "../../common/data-directory.ts";
import { emptyDirectory, removeUnfinishedCopy } from "../empty-directory.ts";
import type { BackupSummary } from "../read-backup.ts";
import { formatIsoTime } from "../restore-backup.ts";
import { unfinishedLogPath } from "../unfinished-copy.ts";
import { Archive } from "./archive.ts";
import type { BackupLog } from "./backup-monitor.ts";
import { connectToTarget } from "./backup-target.ts";
import type { BackupTarget } from "./backup-target.ts";
import { restoreArchive } from "./restore-archive.ts";
import type { ArchiveRestoreOptions } from "./restore-archive.ts";

/** This outlasts a restart of the store, and a store that starts together with the database. */
const RETRY_MS = 15_000;
const PROGRESS_MS = 5000;

/** Returns undefined if the store has no backup. */
export async function restoreFromTarget(
  target: BackupTarget,
  options: ArchiveRestoreOptions,
): Promise<BackupSummary | undefined> {
  const clock = new RealClock();
  const signal = new CancellationSource();
  const alive = clock.keepAlive();
  try {
    const store = await connectToTarget(target, { clock, warn: () => {} });
    const archive = new Archive(store, { signal, retryMs: RETRY_MS });
    const deps = { disk: new RealDisk(), random: new RealRandom(), empty: emptyDirectory };
    return await restoreArchive(archive, options, { ...deps, now: clock.now() });
  } finally {
    signal.abort(new CronosError("CLOSED", "The restore has ended"));
    alive.cancel();
  }
}

/** Restores the newest backup unless the directory has a database. An interrupted restore starts again. */
export async function restoreIfEmpty(
  dataDir: string,
  target: BackupTarget,
  log: BackupLog,
): Promise<void> {
  const disk = new RealDisk();
  await explainDirectoryErrors(dataDir, disk.makeDirectory(dataDir));
  if (await hasDatabase(disk, dataDir)) return;
  const unlock = await explainDirectoryErrors(dataDir, disk.lockDirectory(dataDir, log.warn));
  const url = typeof target.location === "string" ? target.location : target.location.url;
  try {
    if (await hasDatabase(disk, dataDir)) return;
    if (await disk.exists(unfinishedLogPath(dataDir))) removeUnfinishedCopy(dataDir);
    const summary = await restoreFromTarget(target, { to: dataDir, onProgress: logProgress(log) });
    if (summary === undefined) log.info(`${url} has no backup yet: starting a new database`);
    else log.info(`Restored ${url} as of ${formatIsoTime(summary.until)}`);
  } catch (cause) {
    const { code, message } = toCronosError(cause);
    // UNAVAILABLE at a start means that a port or the directory is in use.
    const text = `Cannot restore ${url} into the empty ${dataDir}: ${message}`;
    throw new CronosError(code === "UNAVAILABLE" ? "IO" : code, text, { cause });
  } finally {
    await unlock();
  }
}

async function hasDatabase(disk: Disk, dataDir: string): Promise<boolean> {
  if (await disk.exists(`${dataDir}/node`)) return true;
  return (await findLogDirectory(disk, dataDir)) !== undefined;
}

function logProgress(log: BackupLog): NonNullable<ArchiveRestoreOptions["onProgress"]> {
  const clock = new RealClock();
  let loggedAt = clock.monotonic();
  return (bytes, totalBytes) => {
    if (clock.monotonic() - loggedAt < PROGRESS_MS) return;
    loggedAt = clock.monotonic();
    log.info(`Restoring: ${Math.round(bytes / 1e6)} of ${Math.round(totalBytes / 1e6)} MB`);
  };
}
