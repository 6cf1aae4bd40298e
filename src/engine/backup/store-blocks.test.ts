import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { RealDisk } from "../../ports/real-disk.ts";
import { open } from "../open/open.ts";
import { readStoreFileChunks } from "./store-blocks.ts";

async function read(dataDir: string) {
  const blocks = readStoreFileChunks(dataDir, new RealDisk());
  const paths: string[] = [];
  for (;;) {
    const { done, value } = await blocks.next();
    if (done === true) return { paths, ...value };
    if (value.kind === "file") paths.push(value.path);
  }
}

test("readStoreFileChunks() yields the tree, the runs and the manifest, and fails if a run is missing", async (t) => {
  const dataDir = await mkdtemp(join(tmpdir(), "cronosdb-blocks-"));
  t.after(() => rm(dataDir, { recursive: true }));
  assert.deepEqual(await read(dataDir), { paths: [], min: 0, max: 0 });
  const db = await open(dataDir);
  await db.series("d").createDatabase();
  await db.series("d").write("m v=1 1");
  await db.admin.compact();
  await db.close();
  const runs = (await readdir(`${dataDir}/store/runs`)).filter((name) => name.endsWith(".run"));
  const { paths, min, max } = await read(dataDir);
  const ofRuns = [...runs, "manifest"].map((name) => `store/runs/${name}`);
  assert.deepEqual(paths.toSorted(), ["store/base.mdb", ...ofRuns.toSorted()]);
  assert.deepEqual([paths[0], paths.at(-1)], ["store/base.mdb", "store/runs/manifest"]);
  assert.ok(min > 0 && max >= min, `${min} to ${max}`);
  await rm(`${dataDir}/store/runs/${runs[0]}`);
  await assert.rejects(read(dataDir), /Run files listed in .*manifest are missing/);
});
