/**
 * Chooses the long tests that CI runs for a change: those whose folders have changed, and a share
 * of the others. The seed picks the share, so that every long test runs regularly.
 */
import type { Changes } from "./git-history.ts";
import { watchedPaths } from "./tiers.ts";

/** A run takes one file in this many, whatever has changed. */
export const SHARE_COUNT = 20;
/**
 * The limit on triggered files if the commits under test are unknown. The estimate then includes
 * changes that earlier runs have tested, and would often trigger the whole tier.
 */
export const ESTIMATED_FILES_MAX = 4;

export interface LongSelection {
  readonly files: readonly string[];
  /** The files that only older changes of an estimate trigger. The nightly run covers them. */
  readonly deferred: readonly string[];
}

export function selectLongTests(
  files: readonly string[],
  { files: changed = [], isExact }: Changes,
  seed: number,
): LongSelection {
  // One change often triggers more files than an estimate may run, so the seed decides among them.
  const first = seed % files.length;
  const triggered = [...files.slice(first), ...files.slice(0, first)]
    .map((file) => ({ file, age: indexOfTrigger(file, changed) }))
    .filter(({ age }) => age >= 0)
    .sort((a, b) => a.age - b.age)
    .map(({ file }) => file);
  const chosen = new Set([
    ...(isExact ? triggered : triggered.slice(0, ESTIMATED_FILES_MAX)),
    ...files.filter((_, at) => at % SHARE_COUNT === seed % SHARE_COUNT),
  ]);
  return { files: [...chosen], deferred: triggered.filter((file) => !chosen.has(file)) };
}

function indexOfTrigger(file: string, changed: readonly string[]): number {
  if (changed.length === 0) return -1;
  const watched = watchedPaths(file);
  return changed.findIndex((path) => watched.some((prefix) => path.startsWith(prefix)));
}
