/** Empties a directory, to clean up after a failed backup or restore. */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { LOST_AND_FOUND } from "../../engine/backup/unfinished-copy.ts";

export async function emptyDirectory(directory: string): Promise<void> {
  for (const name of await readdir(directory)) {
    if (name === LOST_AND_FOUND) continue;
    await rm(join(directory, name), { recursive: true, force: true });
  }
}
