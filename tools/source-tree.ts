/**
 * Locates the project's files for the programs in tools/. All returned paths are relative to the
 * project's root and use "/".
 */
import { existsSync, readdirSync, realpathSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";

/** The project's root; this file runs as dist/tools/source-tree.js. */
export const projectRoot = fileURLToPath(new URL("../../", import.meta.url));

/**
 * Returns the sorted paths under `root`/`folder` that end in `suffix`. A missing folder counts as
 * empty.
 */
export function filesUnder(folder: string, suffix: string, root: string = projectRoot): string[] {
  const top = join(root, folder);
  if (!existsSync(top)) return [];
  return readdirSync(top, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith(suffix))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)).replaceAll(sep, "/"))
    .sort();
}

/** Returns whether the file is the process's entry point rather than an imported module. */
export function isMainModule(filename: string): boolean {
  const program = process.argv[1];
  return program !== undefined && realpathSync(program) === realpathSync(filename);
}
