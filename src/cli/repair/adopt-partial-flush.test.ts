import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "../../engine/open/open.ts";
import { openOnDiskBaseTree } from "../../engine/open/open-file-tree.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { FlushSliceWriter } from "../../store/lmdb/slice-writer.ts";
import { rebuildLmdbTree } from "../../store/lmdb/rebuild-lmdb-tree.ts";
import { verifyLmdbTree } from "../../store/lmdb/verify-lmdb-tree.ts";
import { repairDatabaseFiles } from "./repair-data.ts";

const DOCUMENTS = 3_000;
const disk = new RealDisk();
const deps = {
  disk,
  clock: new RealClock(),
  random: new SeededRandom(1),
  openStore: (directory: string) => openOnDiskBaseTree(disk, directory, { warn: () => {} }),
  verifyStore: verifyLmdbTree,
  rebuildStore: rebuildLmdbTree,
};
const quiet = { warn: () => {} };

/** Creates a database whose last flush has stopped after one commit, and whose log is lost. */
async function partlyFlushed(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-repair-"));
  t.after(() => rm(directory, { recursive: true }));
  const db = await open(directory, quiet);
  await db.series("db").query("CREATE DATABASE db");
  await db.series("db").write("p v=0 0");
  await db.bucket("b").createIndex({ group: 1 });
  await db.bucket("b").insertOne({ _id: -1, group: 0 });
  await db.flush();
  for (let n = 1; n <= 4; n++) await db.series("db").write(`p v=${n} ${n}`);
  await db
    .bucket("b")
    .insertMany(Array.from({ length: DOCUMENTS }, (_, _id) => ({ _id, group: 1 })));
  const { putSlice } = FlushSliceWriter.prototype;
  let slices = 0;
  const failing = t.mock.method(
    FlushSliceWriter.prototype,
    "putSlice",
    function (this: FlushSliceWriter, ...args: Parameters<typeof putSlice>) {
      if (++slices > 1) throw new Error("Killed");
      putSlice.apply(this, args);
    },
  );
  await assert.rejects(db.flush());
  await db.close().catch(() => undefined);
  failing.mock.restore();
  for (const name of await readdir(`${directory}/records`))
    if (name !== "end") await rm(`${directory}/records/${name}`);
  return directory;
}

test("a repair reports the parts of transactions that an interrupted flush has left", async (t) => {
  const directory = await partlyFlushed(t);
  const { lost } = await repairDatabaseFiles(directory, deps);
  assert.match(lost.at(-1) ?? "", /^Parts of the transactions in records \d+ to \d+:/);
  await repairDatabaseFiles(directory, deps, { acceptLoss: true });
  assert.deepEqual(await repairDatabaseFiles(directory, deps), { repaired: [], lost: [] });
});

test("after that repair, indexes and totals match the documents", async (t) => {
  const directory = await partlyFlushed(t);
  await repairDatabaseFiles(directory, deps, { acceptLoss: true });
  const db = await open(directory, quiet);
  const bucket = db.bucket("b");
  const stored = (await bucket.find({}).toArray()).length;
  assert.ok(stored > 1 && stored < DOCUMENTS, `${stored} documents`);
  // This waits for the rebuild.
  await bucket.createIndex({ group: 1 });
  assert.equal(await bucket.countDocuments({ group: 1 }), stored - 1);
  assert.equal(await bucket.countDocuments({}), stored);
  await db.close();
});

test("after that repair, new points replace none of the interrupted flush", async (t) => {
  const directory = await partlyFlushed(t);
  await repairDatabaseFiles(directory, deps, { acceptLoss: true });
  const first = await open(directory, quiet);
  for (const line of ["p v=40 4", "p v=5 5"]) await first.series("db").write(line);
  await first.close();
  const db = await open(directory, quiet);
  const [series] = await db.series("db").query("SELECT v FROM p");
  await db.close();
  assert.deepEqual(
    series?.rows.map(({ v }) => v),
    [0, 1, 2, 3, 40, 5],
  );
});
