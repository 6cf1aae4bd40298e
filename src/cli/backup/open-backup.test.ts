import assert from "node:assert/strict";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { openBackup } from "./open-backup.ts";

test("openBackup() keeps no file open until the backup is read", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-open-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [path, other] = [join(folder, "a"), join(folder, "b")];
  writeFileSync(path, "old");
  writeFileSync(other, "new");
  const { chunks } = await openBackup(path);
  // This call waits for the file system, so an early open of the first file would have finished.
  await text((await openBackup(other)).chunks);
  renameSync(other, path);
  assert.equal(await text(chunks), "new");
});
