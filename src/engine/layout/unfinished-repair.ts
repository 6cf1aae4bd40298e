/**
 * Files that mark a directory during `cronosdb repair`, because its store does not show that the
 * repair was interrupted.
 */
import { CronosError } from "../../base/errors.ts";
import { createStateFile } from "../../cluster/state-file.ts";
import type { StateFile } from "../../cluster/state-file.ts";
import type { Disk } from "../../ports/disk.ts";

/** The lost records of which the store may have some rows. */
export interface PartialRecords {
  readonly first: number;
  readonly last: number;
}

/**
 * Exists while a repair makes a store usable that has only parts of some lost records. The saved
 * rows of a diverged node have the file from the start if they need such a repair.
 */
export function unfinishedRepairFile(disk: Disk, directory: string): StateFile<PartialRecords> {
  return createStateFile<PartialRecords>(disk, directory, "repairing");
}

/** Exists from a loss on the meta shard until that shard skips the ids that the others use. */
export function unreservedIdsFile(disk: Disk, dataDir: string): StateFile<true> {
  return createStateFile<true>(disk, dataDir, "repairing-ids");
}

export async function refuseUnfinishedRepair(disk: Disk, path: string): Promise<void> {
  const mark =
    (await unfinishedRepairFile(disk, path).read()) ?? (await unreservedIdsFile(disk, path).read());
  if (mark === undefined) return;
  const text = `The repair of ${path} was interrupted: run \`cronosdb repair --yes\` again`;
  throw new CronosError("INVALID_ARGUMENT", text, { details: { path } });
}
