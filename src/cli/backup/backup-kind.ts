/** Whether `cronosdb backup` makes one file or a directory. */
import { stat } from "node:fs/promises";

/** A URL, or host and port with an optional user and path. */
const address = /^(?:https?:\/\/\S+|(?:\S+@)?(?:[^\s/:@]+|\[[^\s/\]]+\]):\d{1,5}(?:\/\S*)?)$/;

/** Whether `from` names a server. A directory may have any name. */
export async function isServer(from: string): Promise<boolean> {
  return address.test(from) && !(await isDirectory(from));
}

/** One file comes from a server, or has a name that says so and is no directory. */
export async function isFile(from: string, to: string): Promise<boolean> {
  if (to === "-" || (await isServer(from))) return true;
  return to.endsWith(".backup") && !(await isDirectory(to));
}

async function isDirectory(path: string): Promise<boolean> {
  return stat(path).then(
    (found) => found.isDirectory(),
    () => false,
  );
}
