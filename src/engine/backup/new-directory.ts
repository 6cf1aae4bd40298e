/** Where a copy of a database goes. */
import { CronosError } from "../../base/errors.ts";
import type { Disk } from "../../ports/disk.ts";

/** A new disk has it. */
export const LOST_AND_FOUND = "lost+found";

/** Creates the directory if it is missing. Throws ALREADY_EXISTS unless it is empty. */
export async function newDirectory(disk: Disk, path: string): Promise<void> {
  await disk.makeDirectory(path);
  if ((await disk.list(path)).every((name) => name === LOST_AND_FOUND)) return;
  throw new CronosError("ALREADY_EXISTS", `Directory ${path} is not empty: name a new one`);
}
