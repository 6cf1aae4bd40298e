/**
 * Removes world access (chmod o-rwx) from a data directory. New files are created without it, but
 * earlier versions made files world-readable. Group permissions are kept, since they may be
 * intentional.
 */
import { toCronosError } from "../../base/errors.ts";
import type { Disk } from "../../ports/disk.ts";

const folders = ["records", "log", "store", "store/runs"];

/** Returns true if this entry of a data directory belongs to the database. */
function isOurs(name: string): boolean {
  return folders.includes(name) || name === "in-work" || name.startsWith("LOCK");
}

/** Removes world access from the database's files in `path`. Logs one warning if that fails. */
export async function removeWorldAccess(
  disk: Pick<Disk, "list" | "revokeWorldAccess">,
  path: string,
  warn: (message: string) => void,
): Promise<void> {
  try {
    const names = await disk.list(path);
    // A directory that also has other content, such as a home directory, is left unchanged.
    if (names.every(isOurs)) await disk.revokeWorldAccess(path);
    for (const name of names) {
      if (isOurs(name) && !folders.includes(name)) await disk.revokeWorldAccess(`${path}/${name}`);
    }
    // A folder that is already restricted is skipped, because its files are unreachable anyway.
    for (const folder of folders) {
      const directory = `${path}/${folder}`;
      if (!(await disk.revokeWorldAccess(directory))) continue;
      for (const name of await disk.list(directory)) {
        if (!folders.includes(`${folder}/${name}`)) {
          await disk.revokeWorldAccess(`${directory}/${name}`);
        }
      }
    }
  } catch (error) {
    const reason = toCronosError(error).message;
    warn(
      `Other accounts of this machine may have access to ${path}, whose permissions cannot be ` +
        `changed: ${reason}. Run \`chmod -R o-rwx\` on it as its owner`,
    );
  }
}
