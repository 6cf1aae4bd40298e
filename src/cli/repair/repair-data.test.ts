import assert from "node:assert/strict";
import { cp, mkdtemp, readdir, readFile, rm, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { epoch } from "../../base/ids.ts";
import { openOnDiskBaseTree } from "../../engine/open/open-file-tree.ts";
import { open } from "../../engine/open/open.ts";
import { openSegmentLog } from "../../log/segments/segment-log.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { Shard } from "../../shard/shard.ts";
import { openLmdbTree } from "../../store/lmdb/lmdb-tree.ts";
import { rebuildLmdbTree } from "../../store/lmdb/rebuild-lmdb-tree.ts";
import { verifyLmdbTree } from "../../store/lmdb/verify-lmdb-tree.ts";
import { formatReport } from "../inspect/format-report.ts";
import { inspectDataDirectory } from "../inspect/inspect-data.ts";
import { repairDatabaseFiles } from "./repair-data.ts";

const disk = new RealDisk();
const openStore = (directory: string) => openOnDiskBaseTree(disk, directory, { warn: () => {} });
const clock = new RealClock();
const random = new SeededRandom(1);
const storeParts = { openStore, verifyStore: verifyLmdbTree, rebuildStore: rebuildLmdbTree };
const parts = { disk, clock, random, ...storeParts };

const nothing = { repaired: [], lost: [] };

function inspect(directory: string): ReturnType<typeof inspectDataDirectory> {
  const openRows = (store: string) => openLmdbTree(store, { readOnly: true });
  return inspectDataDirectory(directory, { disk, verifyStore: verifyLmdbTree, openRows });
}

/**
 * Creates a database with a key and with orphaned fields from a rejected command, either flushed or
 * only in the log.
 */
async function database(context: TestContext, isFlushed: boolean): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-repair-"));
  context.after(() => rm(directory, { recursive: true }));
  const db = await open(directory);
  await db.keys.set("k", "v");
  await db.close();
  const log = await openSegmentLog(`${directory}/records`, parts);
  const base = await openStore(`${directory}/store`);
  const place = { log, base, clock: parts.clock, epoch: epoch(log.headEpoch) };
  const shard = await Shard.open({ ...place, groupCommit: true, memtableBytesMax: 1e6 });
  const space = new Keyspace(0);
  await shard.execute((tx) => tx.put(`${space.hashFields("hs")}f`, Buffer.from("\0v")));
  if (isFlushed) await shard.flush();
  await shard.close();
  await log.close();
  await base.close();
  return directory;
}

for (const isFlushed of [false, true]) {
  const where = isFlushed ? "the store" : "the log";
  test(`repairDatabaseFiles() repairs the faults that inspectDataDirectory() finds in ${where}`, async (context) => {
    const directory = await database(context, isFlushed);
    const problem = '1 fields exist without their hash "hs"';
    const report = await inspect(directory);
    assert.deepEqual([report.faults, report.repairable], [[problem], 1]);
    assert.match(formatReport(report), /\n1 faults that `cronosdb repair` can repair$/);
    assert.deepEqual(await repairDatabaseFiles(directory, parts), {
      ...nothing,
      repaired: [problem],
    });
    assert.deepEqual(await repairDatabaseFiles(directory, parts), nothing);
    assert.deepEqual((await inspect(directory)).faults, []);
    const db = await open(directory);
    assert.equal(String(await db.keys.get("k")), "v");
    assert.equal(await db.keys.hash.set("hs", { f: "new" }), 1);
    await db.close();
  });
}

test("repairDatabaseFiles() refuses a directory that is open, or holds no database", async (context) => {
  const directory = await database(context, false);
  const unlock = await disk.lockDirectory(directory);
  await assert.rejects(repairDatabaseFiles(directory, parts), { code: "LOCKED" });
  await unlock();
  await assert.rejects(repairDatabaseFiles(`${directory}/records`, parts), { code: "NOT_FOUND" });
});

/** Either the key's whole header is wrong, or a single byte of it. */
const wrongs = {
  "a row": (text: string) => text.toUpperCase(),
  "a byte": (text: string) => `#${text.slice(1)}`,
};

for (const [what, wrong] of Object.entries(wrongs)) {
  for (const isLogged of [true, false]) {
    const place = isLogged ? "the log still has" : "the log has no more";
    test(`repairDatabaseFiles() takes care of ${what} that is damaged and that ${place}`, async (t) => {
      const directory = await flushedDatabase(t, { isLogged });
      await overwrite(`${directory}/store/base.mdb`, "value of b", wrong);
      const { faults } = await inspect(directory);
      assert.deepEqual(faults.length, 1, faults.join("\n"));
      const isLost = !isLogged && what === "a row";
      const first = await repairDatabaseFiles(directory, parts);
      assert.deepEqual(first.lost, isLost ? ["Key b"] : []);
      if (isLost) {
        assert.deepEqual((await inspect(directory)).faults, faults);
        const { lost } = await repairDatabaseFiles(directory, parts, { acceptLoss: true });
        assert.deepEqual(lost, ["Key b"]);
      }
      assert.deepEqual((await inspect(directory)).faults, []);
      const db = await open(directory);
      const left = await Promise.all(["a", "b", "c"].map((key) => db.keys.get(key)));
      const b = isLost ? "undefined" : "value of b";
      assert.deepEqual(left.map(String), ["value of a", b, "value of c"]);
      const keys: string[] = [];
      for await (const key of db.keys.scan()) keys.push(String(key));
      assert.deepEqual(keys, isLost ? ["a", "c", "hash"] : ["a", "b", "c", "hash"]);
      await db.close();
    });
  }
}

test("repairDatabaseFiles() names a list with a damaged element, and leaves it usable", async (t) => {
  const directory = await flushedDatabase(t, { isLogged: false, list: ["a", "the second", "c"] });
  await overwrite(`${directory}/store/base.mdb`, "the second", wrongs["a row"]);
  assert.deepEqual((await repairDatabaseFiles(directory, parts)).lost, ["A row of key list"]);
  const { lost } = await repairDatabaseFiles(directory, parts, { acceptLoss: true });
  assert.deepEqual(lost, ["A row of key list", 'Key "list" (list) has lost 1 of 3 elements']);
  assert.deepEqual((await inspect(directory)).faults, []);
  const db = await open(directory);
  assert.equal(await db.keys.list.push("list", "d"), 3);
  assert.equal(String(await db.keys.list.range("list")), "a,c,d");
  await db.close();
});

test("repairDatabaseFiles() rebuilds a hash from its fields", async (t) => {
  const directory = await flushedDatabase(t, { isLogged: false });
  const header = Buffer.from([2, ...new Array(6).fill(0), 2, 0, 0, 0]).toString("latin1");
  await overwrite(`${directory}/store/base.mdb`, header, () => "\x09".repeat(header.length));
  const { repaired, lost } = await repairDatabaseFiles(directory, parts);
  assert.deepEqual(
    { repaired, lost },
    {
      repaired: ["Key hash: rebuilt from other rows"],
      lost: [],
    },
  );
  const db = await open(directory);
  assert.equal((await db.keys.hash.getAll("hash")).length, 2);
  await db.close();
});

test("repairDatabaseFiles() recovers a log whose end is missing, if the loss is accepted", async (t) => {
  const directory = await flushedDatabase(t, { isLogged: false });
  const names = (await readdir(`${directory}/records`)).filter((name) => name !== "end");
  await rm(`${directory}/records/${names.at(-1)}`);
  await assert.rejects(open(directory), /`cronosdb repair`/);
  const { lost } = await repairDatabaseFiles(directory, parts);
  assert.match(lost.join(), /^Records \d+ to \d+: Log ends at record \d+/);
  await assert.rejects(open(directory), /`cronosdb repair`/);
  await repairDatabaseFiles(directory, parts, { acceptLoss: true });
  assert.deepEqual((await inspect(directory)).faults, []);
  await (await open(directory)).close();
});

for (const isLogged of [true, false]) {
  const what = isLogged ? "and brings back what the log has" : "if that is accepted";
  test(`repairDatabaseFiles() drops damaged points, ${what}`, async (t) => {
    const directory = await flushedDatabase(t, { isLogged });
    const runs = `${directory}/store/runs`;
    const names = await readdir(runs);
    for (const name of names.filter((each) => each.endsWith(".run"))) {
      const bytes = await readFile(`${runs}/${name}`);
      // The rows of these runs fit into their first page.
      bytes.fill(0x21, 0, 8);
      await writeFile(`${runs}/${name}`, bytes);
    }
    assert.ok((await inspect(directory)).faults.length > 0);
    assert.ok(
      (await repairDatabaseFiles(directory, parts)).lost.every((loss) => loss.startsWith("Points")),
    );
    await repairDatabaseFiles(directory, parts, { acceptLoss: true });
    assert.deepEqual((await inspect(directory)).faults, []);
    const db = await open(directory);
    assert.equal(String(await db.keys.get("a")), "value of a");
    const [series] = await db.series("s").query("SELECT f FROM m");
    if (isLogged) assert.equal(series?.rows.length, 2);
    await db.series("s").write("m f=3 3");
    await db.close();
  });
}

for (const isLogged of [true, false]) {
  const where = isLogged ? "and the log has its rows" : "and nothing else has its rows";
  test(`repairDatabaseFiles() recovers when all files of points are missing, ${where}`, async (t) => {
    const original = await flushedDatabase(t, { isLogged });
    const names = await readdir(`${original}/store/runs`);
    const runs = names.filter((name) => name.endsWith(".run"));
    assert.ok(runs.length > 0);
    for (const [index, name] of runs.entries()) {
      const directory = `${original}-${index}`;
      t.after(() => rm(directory, { recursive: true }));
      await cp(original, directory, { recursive: true });
      const file = `${directory}/store/runs/${name}`;
      if (index % 2 === 0) await rm(file);
      else await truncate(file, 20);
      const { lost } = await repairDatabaseFiles(directory, parts);
      assert.match(lost.join(), new RegExp(`^Points in .*/${name}, up to \\d+ rows: .*missing$`));
      assert.ok((await inspect(directory)).faults.length > 0);
      assert.deepEqual(
        (await repairDatabaseFiles(directory, parts, { acceptLoss: true })).lost,
        lost,
      );
      assert.deepEqual((await inspect(directory)).faults, []);
      const db = await open(directory);
      const [series] = await db.series("s").query("SELECT f FROM m");
      if (isLogged) assert.equal(series?.rows.length, 2);
      await db.series("s").write("m f=3 3");
      await db.close();
    }
  });
}

/** Creates a database whose rows are in the store, and optionally still in the log. */
async function flushedDatabase(
  context: TestContext,
  { isLogged, list = [] }: { readonly isLogged: boolean; readonly list?: readonly string[] },
): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-repair-"));
  context.after(() => rm(directory, { recursive: true }));
  const db = await open(directory, isLogged ? {} : { settings: { segmentBytes: 4096 } });
  for (const key of ["a", "b", "c"]) await db.keys.set(key, `value of ${key}`);
  await db.keys.hash.set("hash", { f: "1", g: "2" });
  await db.keys.list.push("list", ...list);
  await db.series("s").createDatabase();
  await db.series("s").write("m f=1 1\nm f=2 2");
  await db.admin.compact();
  // Starts new log segments, so that earlier ones are removed.
  for (let left = isLogged ? 0 : 3; left > 0; left--) {
    await db.keys.set("filler", "x".repeat(4_000));
    await db.admin.compact();
  }
  await db.keys.delete("filler");
  await db.close();
  return directory;
}

/** Corrupts every occurrence of a string in the file, because LMDB leaves old pages behind. */
async function overwrite(file: string, text: string, wrong: (text: string) => string) {
  const bytes = await readFile(file);
  const replacement = Buffer.from(wrong(text), "latin1");
  let at = bytes.indexOf(text, 0, "latin1");
  assert.ok(at >= 0);
  for (; at >= 0; at = bytes.indexOf(text, at + 1, "latin1")) replacement.copy(bytes, at);
  await writeFile(file, bytes);
}
