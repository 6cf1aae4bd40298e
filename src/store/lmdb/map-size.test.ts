import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { mkdtemp, rm, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { logIndex } from "../../base/ids.ts";
import { readAddressSpace } from "../../ports/address-space.ts";
import { openLmdbTree } from "./lmdb-tree.ts";
import { checkMemoryMapCanGrow, initialMemoryMapBytes } from "./map-size.ts";

const GIB = 2 ** 30;
const raspberryPi = { limit: 512 * GIB, isAdjustable: false, used: 20 * GIB };

test("initialMemoryMapBytes() is proportional to the file, and throws if the address space is too small", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-map-"));
  t.after(() => rm(directory, { recursive: true }));
  const file = join(directory, "base.mdb");
  assert.equal(initialMemoryMapBytes(file, raspberryPi), GIB);
  await writeFile(file, "");
  await truncate(file, 2 * GIB);
  assert.equal(initialMemoryMapBytes(file, raspberryPi), 8 * GIB);
  assert.equal(initialMemoryMapBytes(file, { ...raspberryPi, used: 506 * GIB }), 3 * GIB);
  assert.throws(() => initialMemoryMapBytes(file, { ...raspberryPi, used: 510 * GIB }), {
    code: "OVERLOADED",
    message: /522240 of 524288 MB of address space are taken; open fewer databases/,
  });
});

test("checkMemoryMapCanGrow() lets a map grow only if the larger map fits", () => {
  const full = { mapBytes: 100 * GIB, usedBytes: 100 * GIB };
  checkMemoryMapCanGrow("f", full, () => raspberryPi);
  const crowded = () => ({ ...raspberryPi, used: 200 * GIB });
  checkMemoryMapCanGrow("f", { ...full, usedBytes: 99 * GIB }, crowded);
  assert.throws(() => checkMemoryMapCanGrow("f", full, crowded), { code: "OVERLOADED" });
});

test("a tree outgrows its map several times while snapshots are read", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-map-"));
  t.after(() => rm(directory, { recursive: true }));
  const tree = openLmdbTree(directory, { mapBytes: 2 ** 20 });
  const snapshots = [];
  for (let round = 1; round <= 12; round++) {
    const value = Buffer.alloc(1_000_000, round);
    await tree.write([{ kind: "put", key: "k", value }], logIndex(round));
    snapshots.push({ value, snapshot: tree.snapshot() });
  }
  for (const { value, snapshot } of snapshots) {
    assert.ok(value.equals(snapshot.get("k") ?? Buffer.alloc(0)));
    snapshot.release();
  }
  await tree.close();
});

test("200 trees are open at once", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-map-"));
  t.after(() => rm(directory, { recursive: true }));
  const before = readAddressSpace().used;
  const trees = Array.from({ length: 200 }, () => openLmdbTree(mkdtempSync(`${directory}/t`)));
  assert.ok(readAddressSpace().used - before < 256 * GIB);
  for (const tree of trees) assert.equal(tree.get("k"), undefined);
  await Promise.all(trees.map((tree) => tree.close()));
});

test("a tree in a limited address space works until it is full, and then reports the limit", async (context) => {
  if (process.platform !== "linux") return context.skip("limits are enforced on Linux");
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-map-"));
  context.after(() => rm(directory, { recursive: true }));
  const program = `
    const { openLmdbTree } = await import(process.argv[1]);
    const tree = openLmdbTree(process.argv[2]);
    let index = 0;
    const write = (value) => tree.write([{ kind: "put", key: "k" + index, value }], ++index);
    try {
      for (;;) await write(Buffer.alloc(Number(process.argv[3])));
    } catch (error) {
      console.log(index > 1, error.code, error.message);
    }
    await tree.close();
  `;
  const module = new URL("lmdb-tree.js", import.meta.url).href;
  const run = (limitKB: number, valueBytes: number) => {
    const node = [process.execPath, "--input-type=module", "-e", program];
    const args = [`ulimit -v ${limitKB}; exec "$@"`, "sh", ...node, module, directory, valueBytes];
    return spawnSync("sh", ["-c", ...args.map(String)], { encoding: "utf8" });
  };
  const full = run(2_000_000, 30_000_000);
  assert.match(full.stdout, /^true OVERLOADED Cannot write to .* raise the limit \(ulimit -v\)/);
  assert.equal(full.status, 0, full.stderr);
  const none = run(1_700_000, 1);
  assert.match(none.stderr, /Cannot map .* into memory: .* raise the limit \(ulimit -v\)/);
  assert.equal(none.status, 1);
});
