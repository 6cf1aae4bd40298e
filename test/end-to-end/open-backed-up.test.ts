import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { until } from "../support/until.ts";
import { open } from "../../src/index.ts";

function folders(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-open-backup-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return { data: join(folder, "data"), backupUrl: join(folder, "backup") };
}

test("open() backs up to a directory, and restores an empty or half restored one", async (t) => {
  const { data, backupUrl } = folders(t);
  const first = await open(data, { backupUrl });
  await until(async () => (await first.backupStatus?.())?.generationAt);
  await first.keys.set("k", "v");
  await first.close();
  rmSync(data, { recursive: true });
  for (const name of ["restoring", "store"]) mkdirSync(join(data, name), { recursive: true });
  writeFileSync(join(data, "store/base.mdb"), "half");
  const second = await open(data, { backupUrl, restoreIfEmpty: true });
  assert.equal(String(await second.keys.get("k")), "v");
  await second.close();
});

test("restoreIfEmpty starts a new database only if the store is there, and empty", async (t) => {
  const { data, backupUrl } = folders(t);
  const options = { backupUrl, restoreIfEmpty: true };
  await assert.rejects(open(data, options), /does not exist: create or mount it/);
  assert.deepEqual(readdirSync(data), []);
  mkdirSync(backupUrl);
  await (await open(data, options)).close();
  rmSync(data, { recursive: true });
  mkdirSync(data);
  writeFileSync(join(data, "notes.txt"), "mine");
  await assert.rejects(open(data, options), /is not empty/);
  assert.deepEqual(readdirSync(data), ["notes.txt"]);
});

for (const [path, options, message] of [
  [":memory:", { backupUrl: "b" }, /backupUrl.*a database in a directory/],
  ["d", { restoreIfEmpty: true }, /backupUrl.*a URL for restoreIfEmpty/],
  ["d", { backupUrl: "https://host/bucket" }, /give an http address as the S3 endpoint/],
  ["d", { backupUrl: "b", backupKey: "short" }, /at least 16 characters/],
  ["d", { backupUrl: "b", s3: { bucket: "b" } }, /options\.s3\.bucket/],
] as const) {
  test(`open() refuses ${JSON.stringify(options)} for ${path}`, async () => {
    await assert.rejects(open(path, options as object), { code: "INVALID_ARGUMENT", message });
  });
}
