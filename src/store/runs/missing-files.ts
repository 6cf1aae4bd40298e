/**
 * Detects missing files of a run tree. Startup and verification share these checks, so that both
 * report the same errors.
 */
import { dirname } from "node:path";
import { CronosError } from "../../base/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import type { Disk } from "../../ports/disk.ts";

/**
 * Throws CORRUPTION if `directory` has no manifest although the store has applied records. The
 * manifest is always created before the first write.
 */
export async function requireManifest(
  disk: Disk,
  directory: string,
  appliedIndex: LogIndex,
): Promise<void> {
  const manifest = `${directory}/manifest`;
  if (appliedIndex === 0 || (await disk.exists(manifest))) return;
  throw missingFileError(`Store in ${dirname(directory)} has no ${manifest}`, manifest);
}

/**
 * Throws CORRUPTION if `names`, the listing of a directory without a manifest, includes run files.
 */
export function rejectRunsWithoutManifest(directory: string, names: readonly string[]): void {
  if (!names.some((name) => name.endsWith(".run"))) return;
  throw new CronosError(
    "CORRUPTION",
    `Cannot open ${directory}: it has run files, but not the manifest that lists them`,
    { details: { file: `${directory}/manifest` } },
  );
}

/** Returns the error for a run file that the manifest lists but that does not exist. */
export function missingRunError(directory: string, name: string): CronosError {
  return missingFileError(`Store in ${directory} has no ${name}`, `${directory}/${name}`);
}
