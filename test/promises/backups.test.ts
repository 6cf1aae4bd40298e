/** A backup contains every write acknowledged before it began, despite concurrent writes. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { backupDataDirectory } from "../../src/cli/backup/backup-data.ts";
import { open } from "../../src/engine/open/open.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealDisk } from "../../src/ports/real-disk.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import { copyLmdbTree } from "../../src/store/lmdb/copy-lmdb-tree.ts";
import { until } from "../support/until.ts";

const parts = {
  disk: new RealDisk(),
  clock: new RealClock(),
  random: new RealRandom(),
  copyTree: copyLmdbTree,
};
/** Small sizes force flushes, merges and log trims during the backup. */
const settings = { memtableBytes: 1_000_000, segmentBytes: 2_000_000, seriesHeadBytes: 300_000 };

test("backupDataDirectory() copies all acknowledged writes from a database under load", async (t) => {
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-backup-"));
  t.after(() => rm(parent, { recursive: true }));
  const db = await open(`${parent}/data`, { settings });
  await db.series("s").createDatabase();
  const writer = { written: 0, isDone: false };
  const writing = (async () => {
    for (; !writer.isDone; writer.written++) {
      const { written } = writer;
      await db.keys.set(`k${written}`, "v".repeat(5000));
      const lines = Array.from({ length: 50 }, (_, n) => `m f=${n} ${written * 50 + n + 1}`);
      await db.series("s").write(lines.join("\n"));
    }
  })();
  for (let copy = 0; copy < 3; copy++) {
    const wanted = writer.written + 300;
    await until(() => writer.written >= wanted);
    const to = `${parent}/copy-${copy}`;
    const before = writer.written;
    assert.ok((await backupDataDirectory({ dataDir: `${parent}/data`, to }, parts)) > 2 * before);
    const restored = await open(to);
    let keys = 0;
    while ((await restored.keys.get(`k${keys}`)) !== undefined) keys++;
    assert.ok(keys >= before, `${keys} of ${before}`);
    const [series] = await restored.series("s").query("SELECT count(f) FROM m");
    const points = Number(series?.rows[0]?.["count"]);
    assert.ok(points === 50 * keys || points === 50 * (keys - 1), `${points} with ${keys} keys`);
    await restored.close();
  }
  writer.isDone = true;
  await writing;
  await db.close();
});
