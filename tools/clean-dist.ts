/**
 * Removes files without a source from dist/, so that the tests of a deleted file no longer run.
 * Part of `npm run build`.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { filesUnder } from "./source-tree.ts";

const outputSuffixes = [".d.ts", ".js.map", ".js"] as const;

/** Matches the outputs that other build steps write and clean up. */
const bundled = /^dist\/(?:(?:lib|types|\.[a-z]+)\/|console\/[^/]+$)/;

/**
 * Returns the source path of a compiled file (src/a.ts for dist/src/a.d.ts), or undefined for any
 * other file.
 */
export function sourceOf(output: string): string | undefined {
  const suffix = outputSuffixes.find((candidate) => output.endsWith(candidate));
  if (suffix === undefined || !output.startsWith("dist/") || bundled.test(output)) return undefined;
  return `${output.slice("dist/".length, -suffix.length)}.ts`;
}

/** Removes the outputs under `root`/dist whose source was deleted, and returns their paths. */
export function removeStaleOutputs(root: string): string[] {
  const stale = filesUnder("dist", "", root).filter((output) => {
    const source = sourceOf(output);
    return source !== undefined && !existsSync(join(root, source));
  });
  for (const output of stale) rmSync(join(root, output));
  return stale;
}
