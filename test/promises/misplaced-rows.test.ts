/**
 * A corrupt byte in a row's key puts the row out of order, so that lookups miss it or its
 * neighbours. Repair must restore the order and leave a consistent database.
 */
import assert from "node:assert/strict";
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Key } from "../../src/base/key.ts";
import { repairDatabaseFiles } from "../../src/cli/repair/repair-data.ts";
import { openOnDiskBaseTree } from "../../src/engine/open/open-file-tree.ts";
import { open } from "../../src/engine/open/open.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealDisk } from "../../src/ports/real-disk.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import { openLmdbTree } from "../../src/store/lmdb/lmdb-tree.ts";
import { rebuildLmdbTree } from "../../src/store/lmdb/rebuild-lmdb-tree.ts";
import { verifyLmdbTree } from "../../src/store/lmdb/verify-lmdb-tree.ts";

const folder = await mkdtemp(join(tmpdir(), "cronosdb-misplaced-"));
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
const nothing = { repaired: [], lost: [] };
const keyCount = 1000;
const eventCount = 300;

async function makeOriginal(isLogged: boolean): Promise<string> {
  const directory = join(folder, `original-${isLogged}`);
  const db = await open(directory, isLogged ? {} : { settings: { segmentBytes: 4096 } });
  const numbers = Array.from({ length: keyCount }, (_, number) => number);
  await Promise.all(numbers.map((number) => db.keys.set(`key:${number}`, `value ${number}`)));
  const at = Date.UTC(2090, 0);
  const events = numbers.slice(0, eventCount);
  await Promise.all(
    events.map((number) => {
      return db.events.publish({ topic: "t", id: `event-${number}`, at, payload: "p" });
    }),
  );
  await db.admin.compact();
  for (let left = isLogged ? 0 : 3; left > 0; left--) {
    await db.keys.set("filler", "x".repeat(4_000));
    await db.admin.compact();
  }
  await db.keys.delete("filler");
  await db.admin.compact();
  await db.close();
  return directory;
}

/** Calls `change` to corrupt the bytes at every occurrence of `text` in the file. */
async function damage(file: string, text: string, change: (row: Buffer) => void): Promise<void> {
  const bytes = await readFile(file);
  let at = bytes.indexOf(text, 0, "latin1");
  assert.ok(at >= 0);
  for (; at >= 0; at = bytes.indexOf(text, at + 1, "latin1")) change(bytes.subarray(at));
  await writeFile(file, bytes);
}

/** All rows of the store's LMDB file. */
async function rowsOf(directory: string): Promise<Map<Key, string>> {
  const tree = openLmdbTree(`${directory}/store`, { readOnly: true });
  const rows = Array.from(tree.range("", undefined), ([key, value]): [Key, string] => {
    return [key, Buffer.from(value).toString("latin1")];
  });
  await tree.close();
  return new Map(rows);
}

const flip = (at: number, bit: number) => (row: Buffer) => void (row[at] = (row[at] ?? 0) ^ bit);
const cases = [
  { what: "a key's name", text: "key:598", change: flip(1, 16), lost: 0 },
  { what: "a key's first byte", text: "K\x01\0\0\0\0key:598", change: flip(0, 0x40), lost: 0 },
  { what: "a key's namespace", text: "K\x01\0\0\0\0key:598", change: flip(3, 1), lost: 0 },
  { what: "an event's id", text: "event-150", change: flip(0, 1), lost: 0 },
  {
    what: "a key's name and value",
    text: "key:598",
    change: (row: Buffer) => void (flip(1, 16)(row), row.write("VALUE", row.indexOf("value"))),
    lost: 1,
  },
];

for (const isLogged of [true, false]) {
  const original = await makeOriginal(isLogged);
  for (const [index, { what, text, change, lost }] of cases.entries()) {
    const where = isLogged ? "with" : "without";
    test(`a wrong byte in ${what} is repaired ${where} the log`, async () => {
      const directory = join(folder, `${isLogged}-${index}`);
      await cp(original, directory, { recursive: true });
      await damage(`${directory}/store/base.mdb`, text, change);
      assert.ok((await verifyLmdbTree(`${directory}/store`)).faultCount > 0);
      const first = await repairDatabaseFiles(directory, parts);
      assert.equal(first.lost.length, lost, first.lost.join());
      if (lost > 0) await repairDatabaseFiles(directory, parts, { acceptLoss: true });
      assert.deepEqual((await verifyLmdbTree(`${directory}/store`)).faults, []);
      assert.deepEqual(await repairDatabaseFiles(directory, parts), nothing);
      assert.ok(!(await readdir(`${directory}/store`)).includes("rebuilt"));
      const db = await open(directory, { warn: assert.fail });
      const keys: string[] = [];
      for await (const key of db.keys.scan()) keys.push(String(key));
      const isBack = lost === 0 || isLogged;
      assert.equal(keys.length, isBack ? keyCount : keyCount - 1);
      assert.equal(String(await db.keys.get("key:598")), isBack ? "value 598" : "undefined");
      assert.equal(String(await db.keys.get("key:599")), "value 599");
      for (let number = 0; number < eventCount; number++) {
        assert.ok(await db.events.get("t", `event-${number}`), `event-${number}`);
      }
      await db.close();
    });
  }
}

const plain = join(folder, "original-false");
const allRows = await rowsOf(plain);
/** Pick one row of each kind, preferably one with neighbours on both sides. */
for (const kind of new Set(Array.from(allRows.keys(), (key) => key.slice(0, 2)))) {
  const rows = [...allRows].filter(([key]) => key.startsWith(kind));
  const [key, value] = rows[rows.length >>> 1] ?? ["", ""];
  const name = Buffer.from(kind, "latin1").toString("hex");
  test(`a corrupt byte anywhere in the key of a row of kind ${name} is repaired`, async () => {
    for (const at of new Set([0, 1, key.length >>> 1, key.length - 1])) {
      const directory = join(folder, `${name}-${at}`);
      await cp(plain, directory, { recursive: true });
      // LMDB stores the value directly after the key.
      await damage(`${directory}/store/base.mdb`, key + value, flip(at, 0x10));
      const { repaired, lost } = await repairDatabaseFiles(directory, parts);
      assert.deepEqual([repaired.length > 0, lost], [true, []], `byte ${at}`);
      assert.deepEqual(await repairDatabaseFiles(directory, parts), nothing);
      assert.deepEqual(await rowsOf(directory), allRows, `byte ${at}`);
      await rm(directory, { recursive: true });
    }
  });
}
