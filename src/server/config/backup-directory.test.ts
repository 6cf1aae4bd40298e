import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { checkBackupDirectory, isInsideDirectory } from "./backup-directory.ts";

test("checkBackupDirectory() accepts a creatable directory, but not a path through a file", () => {
  checkBackupDirectory(`${tmpdir()}/not/there/yet`);
  for (const path of [process.execPath, `${process.execPath}/below`]) {
    assert.throws(() => checkBackupDirectory(path), /Invalid backup-dir .* is a file$/);
  }
});

test("isInsideDirectory() compares whole names", () => {
  const paths = ["data", "./data/", "data/b", "data-b", "data/../b"];
  const inside = paths.filter((path) => isInsideDirectory(path, "data"));
  assert.deepEqual(inside, ["data", "./data/", "data/b"]);
});
