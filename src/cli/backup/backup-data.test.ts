import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { open } from "../../engine/open/open.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { copyLmdbTree } from "../../store/lmdb/copy-lmdb-tree.ts";
import { backupDataDirectory } from "./backup-data.ts";
import { emptyDirectory } from "../../engine/backup/empty-directory.ts";

const parts = {
  disk: new RealDisk(),
  clock: new RealClock(),
  random: new RealRandom(),
  copyTree: copyLmdbTree,
};
async function directory(context: TestContext): Promise<string> {
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-backup-"));
  context.after(() => rm(parent, { recursive: true }));
  return parent;
}

test("backupDataDirectory() copies a closed database, and a small one that was never flushed", async (t) => {
  const parent = await directory(t);
  const db = await open(`${parent}/data`);
  await db.keys.set("a", "b");
  await db.close();
  const to = `${parent}/made/copy`;
  await backupDataDirectory({ dataDir: `${parent}/data`, to }, parts);
  assert.deepEqual(await readdir(to), ["records", "store"]);
  const restored = await open(to);
  assert.equal(String(await restored.keys.get("a")), "b");
  await restored.close();
});

test("backupDataDirectory() refuses a directory that is in use, and one without a database", async (t) => {
  const parent = await directory(t);
  await (await open(`${parent}/data`)).close();
  await mkdir(`${parent}/full`);
  await writeFile(`${parent}/full/notes`, "");
  const run = (from: string, to: string) => {
    return backupDataDirectory({ dataDir: `${parent}/${from}`, to: `${parent}/${to}` }, parts);
  };
  await assert.rejects(run("data", "full"), hasCode("ALREADY_EXISTS"));
  await assert.rejects(run("data", "data"), hasCode("ALREADY_EXISTS"));
  await assert.rejects(run("full", "new"), hasCode("NOT_FOUND"));
  assert.deepEqual((await readdir(parent)).toSorted(), ["data", "full"]);
});

test("backupDataDirectory() removes the files of a failed copy", async (t) => {
  const parent = await directory(t);
  await (await open(`${parent}/data`)).close();
  const copyTree = async (_from: string, to: string): Promise<number> => {
    await writeFile(`${to}/base.mdb`, "half");
    throw new Error("broken");
  };
  const emptied: string[] = [];
  const empty = async (path: string): Promise<void> => {
    emptied.push(...(await readdir(path)));
    await rm(path, { recursive: true });
  };
  const dataDir = `${parent}/data`;
  const to = `${parent}/copy`;
  await assert.rejects(
    backupDataDirectory({ dataDir, to }, { ...parts, copyTree, empty }),
    /broken/,
  );
  assert.deepEqual(emptied, ["restoring", "store"]);
  await mkdir(to);
  await writeFile(`${to}/mine`, "");
  await assert.rejects(
    backupDataDirectory({ dataDir, to }, { ...parts, empty }),
    hasCode("ALREADY_EXISTS"),
  );
  assert.deepEqual(await readdir(to), ["mine"]);
});

test("a failed copy removes its directory only if it has created it", async (t) => {
  const parent = await directory(t);
  await (await open(`${parent}/data`)).close();
  await mkdir(`${parent}/mine`);
  const copyTree = () => Promise.reject(new Error("broken"));
  for (const name of ["mine", "new"]) {
    const paths = { dataDir: `${parent}/data`, to: `${parent}/${name}` };
    const copy = backupDataDirectory(paths, { ...parts, copyTree, empty: emptyDirectory });
    await assert.rejects(copy, /broken/);
  }
  assert.deepEqual((await readdir(parent)).toSorted(), ["data", "mine"]);
  assert.deepEqual(await readdir(`${parent}/mine`), []);
});
