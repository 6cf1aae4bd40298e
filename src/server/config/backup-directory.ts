/** Validates the backup-dir setting. */
import { accessSync, constants, existsSync, statSync } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import { CronosError } from "../../base/errors.ts";

/** Throws INVALID_ARGUMENT unless the directory is writable or can be created. Creates nothing. */
export function checkBackupDirectory(directory: string): void {
  let there = resolve(directory);
  while (!existsSync(there) && there !== dirname(there)) there = dirname(there);
  const refused = (state: string): CronosError => {
    const text = `Invalid backup-dir ${directory}: expected a directory, but ${state}`;
    return new CronosError("INVALID_ARGUMENT", text, { details: { setting: "backup-dir" } });
  };
  if (!statSync(there).isDirectory()) throw refused(`${there} is a file`);
  try {
    accessSync(there, constants.W_OK | constants.X_OK);
  } catch {
    throw refused(`this user may not write in ${there}`);
  }
}

/** Returns whether `path` is `directory` itself or lies inside it. */
export function isInsideDirectory(path: string, directory: string): boolean {
  return join(resolve(path), sep).startsWith(join(resolve(directory), sep));
}
