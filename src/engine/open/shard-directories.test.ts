import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { RealDisk } from "../../ports/real-disk.ts";
import { removeReplicas } from "./shard-directories.ts";

test("removeReplicas() keeps diverged rows and completes an interrupted removal", async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), "cronosdb-replicas-"));
  t.after(() => rmSync(dataDir, { recursive: true }));
  for (const path of ["1/store", "1/diverged-7-ab", "2/store", "3.drained/store"]) {
    mkdirSync(join(dataDir, "shards", path), { recursive: true });
  }
  await removeReplicas(new RealDisk(), dataDir, [1]);
  assert.deepEqual(readdirSync(join(dataDir, "shards")).sort(), ["1-diverged-7-ab", "2"]);
});
