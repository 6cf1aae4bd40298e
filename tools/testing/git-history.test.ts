import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { findChanges } from "./git-history.ts";

test("findChanges() uses the given base, then origin/main, then the last day", (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "history-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  const env: NodeJS.ProcessEnv = { PATH: process.env["PATH"] };
  const identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  const git = (...args: string[]) => execFileSync("git", [...identity, ...args], { cwd, env });
  assert.deepEqual(findChanges(undefined, cwd), { files: undefined, isExact: false });

  git("init", "--quiet");
  for (const name of "abcdefgh") {
    env["GIT_COMMITTER_DATE"] = `2026-01-0${name === "a" ? 1 : 3}T12:00:00Z`;
    writeFileSync(join(cwd, name), "");
    git("add", name);
    git("commit", "--message", name);
  }
  const lastDay = { files: [..."hgfedcb"], isExact: false };
  assert.deepEqual(findChanges(undefined, cwd), lastDay);
  assert.deepEqual(findChanges("0".repeat(40), cwd), lastDay);
  assert.deepEqual(findChanges("HEAD~6", cwd), { files: [..."hgfedc"], isExact: true });

  git("update-ref", "refs/remotes/origin/main", "HEAD~2");
  writeFileSync(join(cwd, "a"), "not committed");
  assert.deepEqual(findChanges("", cwd), { files: [..."ahg"], isExact: true });
});
