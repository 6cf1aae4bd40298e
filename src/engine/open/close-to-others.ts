/**
 * Removes access to a data directory for other accounts of the machine. New files are created
 * without it; files of earlier versions were readable by all accounts. Rights of the group stay, as
 * they may be set on purpose.
 */
import { toCronosError } from "../../base/errors.ts";
import type { Disk } from "../../ports/disk.ts";

const folders = ["records", "log", "store", "store/runs"];

/** Whether a name in a data directory is one of the database's. */
function isOurs(name: string): boolean {
  return folders.includes(name) || name === "in-work" || name.startsWith("LOCK");
}

/** Removes the rights of other accounts to the data in `path`; warns, once, if that fails. */
export async function closeToOthers(
  disk: Pick<Disk, "list" | "takeFromOthers">,
  path: string,
  warn: (message: string) => void,
): Promise<void> {
  try {
    const names = await disk.list(path);
    // A directory that holds other things too, such as a home, is not ours to close.
    if (names.every(isOurs)) await disk.takeFromOthers(path);
    for (const name of names) {
      if (isOurs(name) && !folders.includes(name)) await disk.takeFromOthers(`${path}/${name}`);
    }
    // Files in a folder that was closed before cannot be reached.
    for (const folder of folders) {
      const directory = `${path}/${folder}`;
      if (!(await disk.takeFromOthers(directory))) continue;
      for (const name of await disk.list(directory)) {
        if (!folders.includes(`${folder}/${name}`)) {
          await disk.takeFromOthers(`${directory}/${name}`);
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
