/**
 * The file `repairing` exists while `cronosdb repair` makes a store usable that has only parts of
 * some lost records. The store itself does not show that the repair was interrupted. The saved rows
 * of a diverged node have the file from the start if they need such a repair.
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

export function unfinishedRepairFile(disk: Disk, directory: string): StateFile<PartialRecords> {
  return createStateFile<PartialRecords>(disk, directory, "repairing");
}

export async function refuseUnfinishedRepair(disk: Disk, path: string): Promise<void> {
  if ((await unfinishedRepairFile(disk, path).read()) === undefined) return;
  const text = `The repair of ${path} was interrupted: run \`cronosdb repair --yes\` again`;
  throw new CronosError("INVALID_ARGUMENT", text, { details: { path } });
}
