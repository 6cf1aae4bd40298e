import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { logIndex } from "../../base/ids.ts";
import { openLmdbTree } from "./lmdb-tree.ts";
import { rebuildLmdbTree } from "./rebuild-lmdb-tree.ts";
import { verifyLmdbTree } from "./verify-lmdb-tree.ts";

/**
 * Creates a tree of several pages with the rows "row-0000" and so on, then replaces the given
 * strings in its file.
 */
async function changedTree(
  context: TestContext,
  changes: Readonly<Record<string, string>>,
): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-rebuild-"));
  context.after(() => rm(directory, { recursive: true }));
  const tree = openLmdbTree(directory);
  const keys = Array.from({ length: 2000 }, (_, at) => `row-${String(at).padStart(4, "0")}`);
  const value = Buffer.from("value");
  await tree.write(
    keys.map((key) => ({ kind: "put", key, value })),
    logIndex(7),
  );
  await tree.close();
  const file = join(directory, "base.mdb");
  const bytes = await readFile(file);
  for (const [text, wrong] of Object.entries(changes)) {
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) {
      bytes.write(wrong, at);
    }
  }
  await writeFile(file, bytes);
  return directory;
}

test("rebuildLmdbTree() puts rows where lookups find them, damaged ones too", async (context) => {
  const directory = await changedTree(context, {
    "row-0500": "zzw-0500",
    "row-1500": "aow-1500",
  });
  assert.ok(((await verifyLmdbTree(directory)).misplaced ?? 0) > 0);
  // Simulate the leftovers of a rebuild that was killed.
  await mkdir(join(directory, "rebuilt"));
  await writeFile(join(directory, "rebuilt", "base.mdb"), "unfinished");
  await rebuildLmdbTree(directory);
  const report = await verifyLmdbTree(directory);
  assert.deepEqual([report.rows, report.appliedIndex, report.misplaced], [2000, 7, undefined]);
  assert.deepEqual(
    report.damaged.map(({ key }) => key),
    ["zzw-0500"],
  );
  assert.ok(!(await readdir(directory)).includes("rebuilt"));
  const tree = openLmdbTree(directory);
  for (const key of ["row-0501", "row-1500"]) assert.equal(String(tree.get(key)), "value");
  await tree.write([{ kind: "delete", key: "zzw-0500" }], logIndex(8));
  assert.equal(tree.get("zzw-0500"), undefined);
  await tree.close();
});

test("rebuildLmdbTree() keeps the intact row if two rows have the same key", async (context) => {
  const directory = await changedTree(context, { "row-0500": "row-0700", "row-1500": "row-1622" });
  await rebuildLmdbTree(directory);
  const report = await verifyLmdbTree(directory);
  assert.deepEqual([report.rows, report.faults], [1999, []]);
  const tree = openLmdbTree(directory);
  const found = ["row-0500", "row-0700", "row-1622"].map((key) => String(tree.get(key)));
  assert.deepEqual(found, ["value", "value", "value"]);
  await tree.close();
});

test("rebuildLmdbTree() repairs a wrong key in an inner page", async (context) => {
  const directory = await changedTree(context, {});
  const file = join(directory, "base.mdb");
  const bytes = await readFile(file);
  let changed = 0;
  for (let at = bytes.indexOf("row-"); at >= 0; at = bytes.indexOf("row-", at + 1)) {
    // In a leaf, the value follows the key.
    if (bytes.toString("latin1", at + 8, at + 13) === "value") continue;
    bytes.write("z", at);
    changed++;
  }
  assert.ok(changed > 0);
  await writeFile(file, bytes);
  const { damaged, misplaced = 0 } = await verifyLmdbTree(directory);
  assert.deepEqual([damaged, misplaced > 0], [[], true]);
  await rebuildLmdbTree(directory);
  const report = await verifyLmdbTree(directory);
  assert.deepEqual([report.rows, report.faults], [2000, []]);
});
