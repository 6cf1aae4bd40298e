/** Copies the newest commit of a tree, which another process may be writing to. */
import { chmodSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import { openEnvironment, readMeta } from "./lmdb-environment.ts";
import { lmdbError } from "./lmdb-errors.ts";

/** Resolves with the copy's applied index. Throws NOT_FOUND when there is no tree. */
export async function copyLmdbTree(directory: string, to: string): Promise<LogIndex> {
  const source = openEnvironment(directory, { readOnly: true });
  try {
    mkdirSync(to, { recursive: true, mode: 0o700 });
    const file = join(to, "base.mdb");
    await source.root.backup(file, false);
    // LMDB creates the file readable by all users.
    chmodSync(file, 0o600);
  } catch (error) {
    throw lmdbError(error, "copy", source.file);
  } finally {
    await source.root.close();
  }
  const copy = openEnvironment(to, { readOnly: true });
  try {
    return logIndex(readMeta(copy, "applied") ?? 0);
  } finally {
    await copy.root.close();
  }
}
