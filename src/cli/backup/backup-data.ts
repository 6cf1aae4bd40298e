/**
 * Copies a data directory for `cronosdb backup` while a server or an application may be writing to
 * it. The copy is a data directory that contains all writes up to some log record.
 *
 * The copy is consistent because of its order: base tree, run files, log. The tree refers to the
 * run files, and rows that are missing from the tree are in the log. The run files may be newer
 * than the tree, as after a crash, and replaying the log corrects that. Log segments are held open
 * in case they are deleted during the copy. If a run file is deleted, the newer manifest that no
 * longer lists it is copied instead.
 */
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import {
  beginDirectoryCopy,
  finishDirectoryCopy,
  unfinishedLogPath,
} from "../../engine/backup/unfinished-copy.ts";
import { refuseUnfinishedRepair } from "../../engine/layout/unfinished-repair.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import { withReadOnlyFile } from "../../ports/whole-file.ts";
import { listRunFiles } from "../../store/runs/run-tree.ts";
import { backupClusterNode } from "./backup-node.ts";
import { copyFile } from "./copy-file.ts";
import { LiveLogCopier } from "./live-log-copier.ts";
import type { RestoreDependencies } from "../../engine/backup/restore-backup.ts";

export interface BackupDependencies extends RestoreDependencies {
  readonly clock: Clock;
  /**
   * Copies the newest commit of the base tree. Resolves with the index of the last log record in
   * it.
   */
  readonly copyTree: (from: string, to: string) => Promise<number>;
}

/** The maximum number of attempts to copy the run files while merges keep replacing them. */
const MANIFESTS_MAX = 1000;

/**
 * Copies the database in `dataDir` into `to`, which must be empty or missing (ALREADY_EXISTS).
 * Resolves with the last record that is in the copy. Rejects with NOT_FOUND without a database.
 */
export async function backupDataDirectory(
  { dataDir, to }: { readonly dataDir: string; readonly to: string },
  deps: BackupDependencies,
): Promise<number> {
  const { disk } = deps;
  await refuseUnfinishedRepair(disk, dataDir);
  const directory = await findLogDirectory(disk, dataDir);
  if (directory === undefined && !(await disk.exists(`${dataDir}/node`))) {
    throw new CronosError("NOT_FOUND", `No database in ${dataDir}`, { details: { dataDir } });
  }
  const target = await beginDirectoryCopy(disk, to);
  try {
    const copyRows = () => copyStore({ dataDir, to }, deps);
    const last = await (directory === undefined
      ? backupClusterNode({ dataDir, to }, { ...deps, copyRows })
      : copyData({ dataDir, directory, to }, deps));
    await finishDirectoryCopy(disk, to);
    return last;
  } catch (error) {
    // Remove the partial backup; the target was empty before. Ignore a cleanup error, so that the
    // original error is reported.
    await deps.empty?.(to, target).catch(() => {});
    throw error;
  }
}

interface CopyPaths {
  readonly dataDir: string;
  /** The directory of the log. */
  readonly directory: string;
  readonly to: string;
}

async function copyData(
  { dataDir, directory, to }: CopyPaths,
  deps: BackupDependencies,
): Promise<number> {
  const { disk, clock } = deps;
  const log = new LiveLogCopier({ disk, clock, directory });
  try {
    await log.follow();
    const applied = await copyStore({ dataDir, to }, deps);
    const last = await log.copy(unfinishedLogPath(to), applied);
    await disk.syncDirectory(unfinishedLogPath(to));
    return last;
  } finally {
    await log.close();
  }
}

/** Copies the base tree and the run files. Returns the applied index of the copied tree. */
async function copyStore(
  { dataDir, to }: Pick<CopyPaths, "dataDir" | "to">,
  { disk, copyTree }: BackupDependencies,
): Promise<number> {
  await disk.makeDirectory(`${to}/store/runs`);
  const applied = await copyTree(`${dataDir}/store`, `${to}/store`).catch((error: unknown) => {
    if (isCronosError(error, "NOT_FOUND")) return 0;
    throw error;
  });
  await copyRuns(disk, `${dataDir}/store/runs`, `${to}/store/runs`);
  await disk.syncDirectory(`${to}/store`);
  return applied;
}

async function copyRuns(disk: Disk, from: string, to: string): Promise<void> {
  if (!(await disk.exists(`${from}/manifest`))) return;
  const copied = new Set<string>();
  for (let time = 0; time < MANIFESTS_MAX; time++) {
    await withReadOnlyFile(disk, `${from}/manifest`, (file) =>
      copyFile(disk, file, `${to}/manifest`),
    );
    const names = await listRunFiles(disk, to);
    if (await copyMissing(names)) {
      const known = new Set(names);
      for (const name of copied) if (!known.has(name)) await disk.remove(`${to}/${name}`);
      return disk.syncDirectory(to);
    }
  }
  throw missingFileError(`Run files listed in ${from}/manifest are missing`, from);

  /**
   * Copies the files not copied yet. Returns false if one was deleted, which means that there is a
   * newer manifest.
   */
  async function copyMissing(names: readonly string[]): Promise<boolean> {
    for (const name of names) {
      if (copied.has(name)) continue;
      try {
        await withReadOnlyFile(disk, `${from}/${name}`, (file) =>
          copyFile(disk, file, `${to}/${name}`),
        );
      } catch (error) {
        if (systemErrorCode(error) === "ENOENT") return false;
        throw error;
      }
      copied.add(name);
    }
    return true;
  }
}
