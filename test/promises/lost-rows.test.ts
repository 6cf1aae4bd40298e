/**
 * Corrupts a row of each kind beyond recovery. After repair drops the row, the database must open,
 * deliver events to old and new groups, and never reuse an id.
 */
import assert from "node:assert/strict";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Key } from "../../src/base/key.ts";
import { repairDatabaseFiles } from "../../src/cli/repair/repair-data.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { openOnDiskBaseTree } from "../../src/engine/open/open-file-tree.ts";
import { open } from "../../src/engine/open/open.ts";
import { describeRowInView } from "../../src/engine/open/row-names.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealDisk } from "../../src/ports/real-disk.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import { openLmdbEnvironment } from "../../src/store/lmdb/lmdb-environment.ts";
import { openLmdbTree } from "../../src/store/lmdb/lmdb-tree.ts";
import { rebuildLmdbTree } from "../../src/store/lmdb/rebuild-lmdb-tree.ts";
import { verifyLmdbTree } from "../../src/store/lmdb/verify-lmdb-tree.ts";

const folder = await mkdtemp(join(tmpdir(), "cronosdb-lost-"));
after(() => rm(folder, { recursive: true }));
const disk = new RealDisk();
const parts = {
  disk,
  clock: new RealClock(),
  random: new RealRandom(),
  verifyStore: verifyLmdbTree,
  rebuildStore: rebuildLmdbTree,
  openStore: (directory: string) => openOnDiskBaseTree(disk, directory, { warn: assert.fail }),
};

/** Resolves when a worker of the group has handled the event. */
function worked(db: Engine, group: string, id: string): Promise<void> {
  return new Promise((resolve) => {
    void db.events.work({ topic: "t", group }, async (event) => {
      if (event.id === id) resolve();
    });
  });
}

/** Creates a database with rows of every model, all of them trimmed from the log. */
async function makeOriginal(): Promise<string> {
  const directory = join(folder, "original");
  const db = await open(directory, { settings: { segmentBytes: 4096, partitionCount: 1 } });
  for (const id of ["a", "b"]) await db.events.publish({ topic: "t", id, at: 1, payload: "p" });
  await worked(db, "old", "b");
  await db.events.publish({ topic: "t", id: "late", at: Date.UTC(2090, 0), payload: "p" });
  await db.namespaces.create("shop");
  await db.namespace("shop").keys.set("k", "v");
  await db.series("s").createDatabase();
  await db.series("s").write("m f=1 1");
  await db.admin.compact();
  for (let left = 3; left > 0; left--) {
    await db.keys.set("filler", "x".repeat(4_000));
    await db.admin.compact();
  }
  await db.close();
  return directory;
}

const original = await makeOriginal();
const tree = openLmdbTree(`${original}/store`);
/** The last row of each kind. */
const rows = new Map<string, { readonly row: Key; readonly name: string }>();
for (const [row] of tree.range("", undefined)) {
  rows.set(row.slice(0, row.startsWith("S") ? 3 : 2), { row, name: describeRowInView(tree, row) });
}
await tree.close();

for (const { row, name } of rows.values()) {
  const kind = Buffer.from(row.slice(0, 3), "latin1").toString("hex");
  test(`a database keeps working without ${name} (${kind})`, async () => {
    const directory = join(folder, kind);
    await cp(original, directory, { recursive: true });
    const environment = openLmdbEnvironment(`${directory}/store`);
    await environment.rows.batch(() => {
      void environment.rows.put(row, Buffer.from("nothing of what was there"));
    });
    await environment.root.close();
    const { repaired, lost } = await repairDatabaseFiles(directory, parts, { acceptLoss: true });
    assert.ok(repaired.length + lost.length > 0);
    const db = await open(directory);
    await db.events.publish({ topic: "t", id: "new", at: 1, payload: "p" });
    await Promise.all(["old", "young"].map((group) => worked(db, group, "new")));
    await db.namespaces.create("newer");
    assert.equal(await db.namespace("newer").keys.get("k"), undefined);
    await db.series("other").createDatabase();
    assert.deepEqual(await db.series("other").query("SELECT * FROM m"), []);
    await db.close();
  });
}
