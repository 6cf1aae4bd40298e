/**
 * Cleans up after a failed backup or restore. A directory that the command has created is removed,
 * because it would pass for the copy of an empty database.
 */
import { removeDirectory } from "../../ports/real-directories.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { isNeutralName, unfinishedLogPath } from "./unfinished-copy.ts";
import type { CopyTarget } from "./unfinished-copy.ts";

export async function emptyDirectory(directory: string, { isNew }: CopyTarget): Promise<void> {
  const disk = new RealDisk();
  for (const name of await disk.list(directory))
    if (!isNeutralName(name)) removeDirectory(`${directory}/${name}`);
  if (isNew && (await disk.list(directory)).length === 0) removeDirectory(directory);
}

/** Removes only what a restore writes. Its mark goes last, in case this is interrupted too. */
export function removeUnfinishedCopy(directory: string): void {
  for (const name of ["store", "shards", "backup-progress", "backup-progress.tmp"])
    removeDirectory(`${directory}/${name}`);
  removeDirectory(unfinishedLogPath(directory));
}
