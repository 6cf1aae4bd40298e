/** Reads the commit history for the test runner. The project may also be a copy without one. */
import { spawnSync } from "node:child_process";
import { projectRoot } from "../source-tree.ts";

const DAY_SECONDS = 86_400;
const OUTPUT_BYTES_MAX = 256 * 2 ** 20;

export interface Changes {
  /** The changed files, most recently changed first, or undefined if there is no history. */
  readonly files: readonly string[] | undefined;
  /** Whether it is known which commits are under test. If not, `files` is an estimate. */
  readonly isExact: boolean;
}

export function headCommit(): string | undefined {
  return git(projectRoot, "rev-parse", "HEAD")[0];
}

/**
 * Returns the files that have changed since the commit `base`, or else since origin/main. A fresh
 * clone of main has neither, and gets the changes of the 24 hours up to its last commit.
 */
export function findChanges(base: string | undefined, root = projectRoot): Changes {
  const [time] = git(root, "log", "-1", "--format=%ct");
  if (time === undefined) return { files: undefined, isExact: false };
  const names = ["--name-only", "--no-renames"];
  const changedIn = (commits: string) => git(root, "log", "--format=", ...names, commits, "--");
  const uncommitted = git(root, "diff", ...names, "HEAD");
  const exact = [...uncommitted, ...changedIn(`${base || "origin/main"}..HEAD`)];
  const files = exact.length > 0 ? exact : changedIn(`--max-age=${Number(time) - DAY_SECONDS}`);
  return { files: [...new Set(files)], isExact: exact.length > 0 };
}

/** Returns the non-empty lines of the output, or no lines if the command fails. */
function git(cwd: string, ...args: readonly string[]): string[] {
  const options = { cwd, encoding: "utf8", maxBuffer: OUTPUT_BYTES_MAX } as const;
  const { status, stdout } = spawnSync("git", args, options);
  return status === 0 ? stdout.split("\n").filter((line) => line !== "") : [];
}
