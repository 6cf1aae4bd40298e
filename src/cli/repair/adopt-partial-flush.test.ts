import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { interruptFlushAfter } from "../../../test/support/interrupted-flush.ts";
import { bsonDocumentFromFields } from "../../bson/types.ts";
import type { Engine } from "../../engine/engine.ts";
import { open } from "../../engine/open/open.ts";
import { openOnDiskBaseTree } from "../../engine/open/open-file-tree.ts";
import { headBufferChunksKeyRange } from "../../models/series/catalog/rows.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { rebuildLmdbTree } from "../../store/lmdb/rebuild-lmdb-tree.ts";
import { verifyLmdbTree } from "../../store/lmdb/verify-lmdb-tree.ts";
import { backupToDirectory, backupToFile } from "../backup/make-backup.ts";
import { repairDatabaseFiles } from "./repair-data.ts";
import { repairNodeAsStandalone } from "./repair-node.ts";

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

async function openNew(t: TestContext) {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-repair-"));
  t.after(() => rm(directory, { recursive: true }));
  const db = await open(directory, quiet);
  await db.series("db").query("CREATE DATABASE db");
  await db.series("db").write("p v=0 0");
  return { db, directory };
}

/** Stops a flush after that many commits, closes the database, and removes its log. */
async function interruptFlush(
  t: TestContext,
  { db, directory }: Awaited<ReturnType<typeof openNew>>,
  commits: number,
): Promise<void> {
  await interruptFlushAfter(t, commits, () =>
    db.flush().finally(() => db.close().catch(() => undefined)),
  );
  for (const name of await readdir(`${directory}/records`))
    if (name !== "end") await rm(`${directory}/records/${name}`);
}

async function partlyFlushed(t: TestContext): Promise<string> {
  const { db, directory } = await openNew(t);
  await db.bucket("b").createIndex({ group: 1 });
  await db.bucket("b").insertOne({ _id: -1, group: 0 });
  await db.flush();
  for (let n = 1; n <= 4; n++) await db.series("db").write(`p v=${n} ${n}`);
  await db
    .bucket("b")
    .insertMany(Array.from({ length: DOCUMENTS }, (_, _id) => ({ _id, group: 1 })));
  await interruptFlush(t, { db, directory }, 1);
  return directory;
}

async function assertBucketIsConsistent(directory: string): Promise<void> {
  const db = await open(directory, quiet);
  const bucket = db.bucket("b");
  const stored = (await bucket.find({}).toArray()).length;
  assert.ok(stored > 1 && stored < DOCUMENTS, `${stored} documents`);
  // This waits for the rebuild.
  await bucket.createIndex({ group: 1 });
  assert.equal(await bucket.countDocuments({ group: 1 }), stored - 1);
  assert.equal(await bucket.countDocuments({}), stored);
  await db.close();
}

test("a repair reports the parts of transactions that an interrupted flush has left", async (t) => {
  const directory = await partlyFlushed(t);
  const { lost } = await repairDatabaseFiles(directory, deps);
  assert.match(lost.at(-1) ?? "", /^Parts of the transactions in records \d+ to \d+:/);
  await repairDatabaseFiles(directory, deps, { acceptLoss: true });
  assert.deepEqual(await repairDatabaseFiles(directory, deps), { repaired: [], lost: [] });
});

test("so does the dry run for a node with several shards", async (t) => {
  const { lost } = await repairNodeAsStandalone(await partlyFlushed(t), deps);
  assert.match(lost.at(-1) ?? "", /^Shard 0: Parts of the transactions in records/);
});

test("after that repair, indexes and totals match the documents", async (t) => {
  const directory = await partlyFlushed(t);
  await repairDatabaseFiles(directory, deps, { acceptLoss: true });
  await assertBucketIsConsistent(directory);
});

test("an interrupted repair prevents a start, and the next one completes it", async (t) => {
  const directory = await partlyFlushed(t);
  // Each attempt gets one step further, and writes records that hide the gap in the log.
  const amend = (tx: Transaction): void => tx.put("\xff", Buffer.of(1));
  for (let opensMax = 1; ; opensMax++) {
    let opens = 0;
    const openStore = (path: string) =>
      ++opens > opensMax ? Promise.reject(new Error("Killed")) : deps.openStore(path);
    const repair = repairDatabaseFiles(
      directory,
      { ...deps, openStore },
      { acceptLoss: true, amend },
    );
    const error: unknown = await repair.then(
      () => undefined,
      (thrown: unknown) => thrown,
    );
    if (error === undefined) break;
    assert.match(String(error), /Killed/);
    // The first attempt has changed nothing yet.
    const refusal = opensMax === 1 ? /has no log/ : /repair of .* was interrupted/;
    await assert.rejects(open(directory, quiet), refusal);
    if (opensMax > 1) {
      const to = join(directory, "backup");
      await assert.rejects(backupToDirectory(directory, to), refusal);
      await assert.rejects(backupToFile({ from: directory, to }), refusal);
    }
    assert.match((await repairDatabaseFiles(directory, deps)).lost.join(), /Parts of the/);
  }
  await assertBucketIsConsistent(directory);
});

for (const commits of [1, 2, 3, 4, 5]) {
  test(`a capped bucket lists and evicts all documents after ${commits} commits of a flush`, async (t) => {
    const max = 1_500;
    const { db, directory } = await openNew(t);
    const others = bsonDocumentFromFields({ capped: true, size: 1e9, max });
    await db.documents.createBucket(db.openSession().context, "log", { others });
    const documents = (from: number, length: number) =>
      Array.from({ length }, (_, n) => ({ _id: from + n }));
    await db.bucket("log").insertMany(documents(0, 1_000));
    await db.flush();
    await db.bucket("log").insertMany(documents(1_000, 1_400));
    await interruptFlush(t, { db, directory }, commits);
    await repairDatabaseFiles(directory, deps, { acceptLoss: true });

    const repaired = await open(directory, quiet);
    const log = repaired.bucket("log");
    const listed = await log.find({}).toArray();
    assert.deepEqual(listed, await log.find({}, { sort: { _id: 1 } }).toArray());
    assert.equal(await log.countDocuments({}), listed.length);
    await log.insertMany(documents(5_000, max));
    assert.deepEqual(await log.find({}).toArray(), documents(5_000, max));
    await repaired.close();
  });
}

test("after that repair, new measurements and fields show no points of lost ones", async (t) => {
  const { db, directory } = await openNew(t);
  await db.flush();
  await db.series("db").write("p v=1,lost=2 1\nlost,host=a secret=3 1");
  await db.series("other").query("CREATE DATABASE other");
  await db.series("other").write("q v=4 1");
  await interruptFlush(t, { db, directory }, 0);
  await repairDatabaseFiles(directory, deps, { acceptLoss: true });
  const repaired = await open(directory, quiet);
  const read = async (database: string, query: string) => {
    const results = await repaired.series(database).query(query);
    return results.flatMap(({ rows }) => rows.map(({ time: _, ...values }) => values));
  };
  await repaired.series("db").write("p added=5 2\nadded v=6 2");
  await repaired.series("new").query("CREATE DATABASE new");
  await repaired.series("new").write("q v=7 2");
  assert.deepEqual(await read("db", "SELECT added FROM p"), [{ added: 5 }]);
  assert.deepEqual(await read("db", "SELECT * FROM added"), [{ v: 6 }]);
  assert.deepEqual(await read("new", "SELECT * FROM q"), [{ v: 7 }]);
  assert.deepEqual(await read("db", "SELECT * FROM p WHERE time = 1"), [{ added: null, v: 1 }]);
  await repaired.close();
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

async function valuesOf(db: Engine, query: string) {
  const results = await db.series("db").query(query);
  return results.flatMap(({ rows }) => rows.map(({ time: _, ...values }) => values));
}

/** Interrupts the next flush after its run files, repairs the directory, and opens it. */
async function reopenRepaired(t: TestContext, opened: Awaited<ReturnType<typeof openNew>>) {
  await interruptFlush(t, opened, 0);
  await repairDatabaseFiles(opened.directory, deps, { acceptLoss: true });
  return open(opened.directory, quiet);
}

test("after that repair, a new field shows no sealed points of a lost one", async (t) => {
  const { db, directory } = await openNew(t);
  await db.seriesModels.storage.seal();
  await db.flush();
  await db.series("db").write('p lost=1,text="lost" 1');
  await db.seriesModels.storage.seal();
  const repaired = await reopenRepaired(t, { db, directory });
  await repaired.series("db").write("p added=2,more=3 2");
  await repaired.seriesModels.storage.seal();
  await repaired.seriesModels.storage.merge();
  assert.deepEqual(await valuesOf(repaired, "SELECT added, more FROM p"), [{ added: 2, more: 3 }]);
  await repaired.close();
});

test("points that the interrupted flush has sealed can be read and replaced", async (t) => {
  const { db, directory } = await openNew(t);
  await db.flush();
  for (const line of ["p v=1 1", "p v=2 2"]) {
    await db.series("db").write(line);
    await db.seriesModels.storage.seal();
  }
  const repaired = await reopenRepaired(t, { db, directory });
  assert.deepEqual(await valuesOf(repaired, "SELECT v FROM p"), [{ v: 0 }, { v: 1 }, { v: 2 }]);
  await repaired.series("db").write("p v=20 2");
  assert.deepEqual(await valuesOf(repaired, "SELECT v FROM p WHERE time = 2"), [{ v: 20 }]);
  await repaired.close();
});

test("so can the points of a head that it has sealed in part", async (t) => {
  const { db, directory } = await openNew(t);
  await db.flush();
  const { shard } = db.shardParts.series;
  const { start, end } = headBufferChunksKeyRange(1);
  const chunks = [...shard.tip.range(start, end)];
  await db.seriesModels.storage.seal();
  // The chunks remain until the last step of sealing.
  await shard.execute((tx) => chunks.forEach(([key, value]) => tx.put(key, value)));
  const repaired = await reopenRepaired(t, { db, directory });
  await repaired.series("db").write("p v=10 0\np v=11 1000000000000");
  await repaired.seriesModels.storage.seal();
  assert.deepEqual(await valuesOf(repaired, "SELECT v FROM p"), [{ v: 10 }, { v: 11 }]);
  await repaired.close();
});
