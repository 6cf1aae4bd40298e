/** Files that a tree of runs cannot be opened without: the start and checks say the same. */
import { dirname } from "node:path";
import { CronosError } from "../../base/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import { incompleteError } from "../../base/incomplete.ts";
import type { Disk } from "../../ports/disk.ts";

/**
 * Throws CORRUPTION if the runs in `directory` have no manifest, though the store that they belong
 * to has records up to `appliedIndex`: it was made before anything was written there.
 */
export async function refuseWithoutManifest(
  disk: Disk,
  directory: string,
  appliedIndex: LogIndex,
): Promise<void> {
  const manifest = `${directory}/manifest`;
  if (appliedIndex === 0 || (await disk.exists(manifest))) return;
  throw incompleteError(`Store in ${dirname(directory)} has no ${manifest}`, manifest);
}

/** Throws CORRUPTION if there are runs among the `names` in a directory without a manifest. */
export function refuseLoneRuns(directory: string, names: readonly string[]): void {
  if (!names.some((name) => name.endsWith(".run"))) return;
  throw new CronosError(
    "CORRUPTION",
    `Cannot open ${directory}: it has run files, but not the manifest that lists them`,
    { details: { file: `${directory}/manifest` } },
  );
}

/** The error for a run that the manifest names and that is not there. */
export function missingRun(directory: string, name: string): CronosError {
  return incompleteError(`Store in ${directory} has no ${name}`, `${directory}/${name}`);
}
