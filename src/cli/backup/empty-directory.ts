/**
 * Cleans up after a failed backup or restore. A directory that the command has created is removed,
 * because it would pass for the copy of an empty database.
 */
import { readdir, rm, rmdir } from "node:fs/promises";
import { join } from "node:path";
import { LOST_AND_FOUND } from "../../engine/backup/unfinished-copy.ts";
import type { CopyTarget } from "../../engine/backup/unfinished-copy.ts";

export async function emptyDirectory(directory: string, { isNew }: CopyTarget): Promise<void> {
  for (const name of await readdir(directory)) {
    if (name === LOST_AND_FOUND) continue;
    await rm(join(directory, name), { recursive: true, force: true });
  }
  if (isNew) await rmdir(directory);
}
