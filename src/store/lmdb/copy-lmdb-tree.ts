/** Copies the newest commit of a tree, which another process may be writing to. */
import { chmodSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import { openLmdbEnvironment, readMetadataNumber } from "./lmdb-environment.ts";
import { lmdbError } from "./lmdb-errors.ts";

/**
 * Copies the tree in `directory` to `to`, and resolves to the index of the last log record that it
 * contains. Throws NOT_FOUND when there is no tree.
 */
export async function copyLmdbTree(directory: string, to: string): Promise<LogIndex> {
  const source = openLmdbEnvironment(directory, { readOnly: true });
  try {
    mkdirSync(to, { recursive: true, mode: 0o700 });
    const file = join(to, "base.mdb");
    await source.root.backup(file, false);
    // Restrict the file to its owner, because LMDB creates it readable by all users.
    chmodSync(file, 0o600);
  } catch (error) {
    throw lmdbError(error, "copy", source.file);
  } finally {
    await source.root.close();
  }
  const copy = openLmdbEnvironment(to, { readOnly: true });
  try {
    return logIndex(readMetadataNumber(copy, "applied") ?? 0);
  } finally {
    await copy.root.close();
  }
}
