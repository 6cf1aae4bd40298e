/**
 * Marks the target directory of a restore or copy as unfinished. restoring/ is created first and
 * receives the log; it is renamed to records/ once everything is on disk. The remains of a killed
 * process are therefore not mistaken for a valid or a damaged database.
 */
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { Disk } from "../../ports/disk.ts";
import { explainDirectoryErrors } from "../common/data-directory.ts";

/** A freshly formatted file system contains this directory, so it still counts as empty. */
const LOST_AND_FOUND = "lost+found";

/** Whether an entry of a directory is neither data nor anything else that a copy could destroy. */
export function isNeutralName(name: string): boolean {
  // A restore at startup holds the directory's lock.
  return name === LOST_AND_FOUND || /^LOCK(?:\.|$)/.test(name);
}

export function unfinishedLogPath(path: string): string {
  return `${path}/restoring`;
}

export interface CopyTarget {
  /** Whether the copy has created the directory, so that a failure must remove it again. */
  readonly isNew: boolean;
}

/** Creates the directory if it is missing. Throws ALREADY_EXISTS unless it is empty. */
export async function beginDirectoryCopy(disk: Disk, path: string): Promise<CopyTarget> {
  // The creation below explains why a path cannot be examined.
  const isNew = !(await disk.exists(path).catch(() => true));
  const made = disk.makeDirectory(path).catch((error: unknown) => {
    if (systemErrorCode(error) !== "EEXIST") throw error;
    const text = `${path} is a file: the last argument must be a new or empty directory`;
    throw new CronosError("ALREADY_EXISTS", text);
  });
  await explainDirectoryErrors(path, made);
  await refuseUnfinishedCopy(disk, path);
  if ((await disk.list(path)).some((name) => !isNeutralName(name))) {
    throw new CronosError("ALREADY_EXISTS", `Directory ${path} is not empty: name a new one`);
  }
  await disk.makeDirectory(unfinishedLogPath(path));
  return { isNew };
}

/** Marks the copy as complete. The store and the log must already be on disk. */
export async function finishDirectoryCopy(disk: Disk, path: string): Promise<void> {
  await disk.syncDirectory(path);
  await disk.rename(unfinishedLogPath(path), `${path}/records`);
  await disk.syncDirectory(path);
}

/** Throws INVALID_ARGUMENT if the directory contains an unfinished copy. */
export async function refuseUnfinishedCopy(disk: Disk, path: string): Promise<void> {
  if (!(await disk.exists(unfinishedLogPath(path)))) return;
  // Accept a directory that has a log: earlier versions allowed an unfinished copy to be repaired
  // and then used as a database.
  if ((await findLogDirectory(disk, path)) !== undefined) return;
  if (await disk.exists(`${path}/node`)) return;
  const state = `Directory ${path} has a restore or backup that was not finished`;
  const advice = "unless it is still running, empty the directory and run the command again";
  throw new CronosError("INVALID_ARGUMENT", `${state}: ${advice}`, { details: { path } });
}
