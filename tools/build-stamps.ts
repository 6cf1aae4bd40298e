/**
 * Skips the build steps that are up to date. After a step has succeeded, dist/.stamps/NAME holds a
 * hash of the names, sizes and modification times of its inputs.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { filesUnder } from "./source-tree.ts";

export interface BuildStep {
  readonly name: string;
  /** Files and folders, relative to the root. */
  readonly inputs: readonly string[];
  /** Whether the test files among the inputs count. */
  readonly readsTests?: boolean;
  /** Files whose absence shows that the step's output was removed. */
  readonly outputs: readonly string[];
  run(root: string): Promise<void>;
}

/** Resolves with whether the step had to run. */
export async function runIfOutdated(root: string, step: BuildStep): Promise<boolean> {
  const path = join(root, "dist/.stamps", step.name);
  // Taken first: a file that changes during the step makes the next build run it again.
  const stamp = stampOf(root, step);
  const isComplete = step.outputs.every((output) => existsSync(join(root, output)));
  if (isComplete && existsSync(path) && readFileSync(path, "utf8") === stamp) return false;
  rmSync(path, { force: true });
  await step.run(root);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, stamp);
  return true;
}

function stampOf(root: string, { inputs, readsTests = false }: BuildStep): string {
  const hash = createHash("sha256");
  for (const input of inputs) {
    const isFolder = statSync(join(root, input)).isDirectory();
    for (const file of isFolder ? filesUnder(input, "", root) : [input]) {
      if (!readsTests && file.endsWith(".test.ts")) continue;
      const { size, mtimeMs } = statSync(join(root, file));
      hash.update(`${file} ${size} ${mtimeMs}\n`);
    }
  }
  return hash.digest("hex");
}
