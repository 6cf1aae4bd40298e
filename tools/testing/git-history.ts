/** What the test runner asks git. The project may also be a copy without a history. */
import { spawnSync } from "node:child_process";
import { projectRoot } from "../source-tree.ts";

const RECENT_COMMITS = 5;

export function headCommit(): string | undefined {
  return git("rev-parse", "HEAD")?.trim();
}

/** The files that the last few commits have changed; undefined if the history is too short. */
export function recentlyChanged(): string[] | undefined {
  const names = git("diff", "--name-only", "--no-renames", `HEAD~${RECENT_COMMITS}`);
  return names?.split("\n").filter((name) => name !== "");
}

function git(...args: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync("git", args, { cwd: projectRoot, encoding: "utf8" });
  return status === 0 ? stdout : undefined;
}
