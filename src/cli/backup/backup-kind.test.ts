import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { isSingleFileBackup, isServerAddress } from "./backup-kind.ts";

test("isServerAddress() and isSingleFileBackup() decide by name, unless a directory has that name", async (t) => {
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-kind-"));
  const old = join(parent, "old.backup");
  await mkdir(old);
  t.after(() => rm(parent, { recursive: true }));
  const servers = ["localhost:8080", "http://a/", "https://u:p@a:1", "u:p/@a:1", "[::1]:80"];
  for (const server of servers) assert.ok(await isServerAddress(server), server);
  for (const directory of ["data", "./data", "/a/b:1", "a:b", parent]) {
    assert.ok(!(await isServerAddress(directory)), directory);
  }
  assert.ok(await isSingleFileBackup("localhost:8080", "anything"));
  assert.ok(await isSingleFileBackup("data", "-"));
  assert.ok(await isSingleFileBackup("data", "/x/monday.backup"));
  assert.ok(!(await isSingleFileBackup("data", "/x/monday")));
  assert.ok(!(await isSingleFileBackup("data", old)));
});
