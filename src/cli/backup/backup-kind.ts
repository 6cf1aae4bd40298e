/** Decides whether `cronosdb backup` creates a single file or a directory. */
import { stat } from "node:fs/promises";

/** A URL, or host and port with an optional user and path. */
const address = /^(?:https?:\/\/\S+|(?:\S+@)?(?:[^\s/:@]+|\[[^\s/\]]+\]):\d{1,5}(?:\/\S*)?)$/;

/** Returns true if `from` is a server address and no directory has that name. */
export async function isServerAddress(from: string): Promise<boolean> {
  return address.test(from) && !(await isDirectory(from));
}

/**
 * Returns true if the backup is a single file: the source is a server, or the target is standard
 * output or a ".backup" path that is not a directory.
 */
export async function isSingleFileBackup(from: string, to: string): Promise<boolean> {
  if (to === "-" || (await isServerAddress(from))) return true;
  return to.endsWith(".backup") && !(await isDirectory(to));
}

async function isDirectory(path: string): Promise<boolean> {
  return stat(path).then(
    (found) => found.isDirectory(),
    () => false,
  );
}
