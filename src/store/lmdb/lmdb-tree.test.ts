import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtemp, open, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { isCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import type { Mutation, ReadView } from "../base-tree.ts";
import { LayeredView } from "../layered-view.ts";
import { Memtable } from "../memtable.ts";
import { openLmdbTree } from "./lmdb-tree.ts";
import { RowCodec } from "./row-codec.ts";

async function freshDirectory(context: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-lmdb-"));
  context.after(() => rm(directory, { recursive: true }));
  return directory;
}

function puts(count: number, value: string): Mutation[] {
  return Array.from({ length: count }, (_, n) => {
    const key = `k${String(n).padStart(5, "0")}`;
    return { kind: "put", key, value: Buffer.from(`${value} ${n}`) };
  });
}

function keysOf(view: ReadView): Key[] {
  return Array.from(view.range("", undefined), ([key]) => key);
}

/** Flips one bit of the first byte of `text` in the file. */
async function damage(file: string, text: string): Promise<void> {
  const at = (await readFile(file)).indexOf(text);
  assert.ok(at > 0);
  const handle = await open(file, "r+");
  await handle.write(Buffer.from([text.charCodeAt(0) ^ 1]), 0, 1, at);
  await handle.close();
}

test("LmdbTree: continuing a snapshot's scan after close() throws CLOSED", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context));
  await tree.write(puts(5_000, "v"), logIndex(1));
  const rows = tree.snapshot().range("", undefined)[Symbol.iterator]();
  assert.equal(rows.next().value?.[0], "k00000");
  await tree.close();
  assert.throws(
    () => rows.next(),
    (error) => isCronosError(error, "CLOSED"),
  );
  rows.return?.();
});

test("LmdbTree: a byte changed on disk is CORRUPTION that names file and key", async (context) => {
  const directory = await freshDirectory(context);
  let tree = openLmdbTree(directory);
  await tree.write(puts(50, "needle"), logIndex(1));
  await tree.close();
  await damage(join(directory, "base.mdb"), "needle 17");
  tree = openLmdbTree(directory);
  const isNamed = (error: unknown): boolean => {
    return (
      isCronosError(error, "CORRUPTION") &&
      error.message.includes(join(directory, "base.mdb")) &&
      error.message.includes(Buffer.from("k00017").toString("hex"))
    );
  };
  const snapshot = tree.snapshot();
  for (const view of [tree, snapshot]) {
    assert.throws(() => view.get("k00017"), isNamed);
    const values = () => Array.from(view.range("", undefined), ([, value]) => value);
    assert.throws(values, isNamed);
    assert.equal(view.get("k00016")?.toString(), "needle 16");
    assert.equal(Array.from(view.range("k00018", undefined)).length, 32);
  }
  await tree.close();
});

test("LmdbTree: a file that is not an LMDB file is CORRUPTION", async (context) => {
  const directory = await freshDirectory(context);
  await writeFile(join(directory, "base.mdb"), Buffer.alloc(65_536, "not lmdb"));
  assert.throws(
    () => openLmdbTree(directory),
    (error) => isCronosError(error, "CORRUPTION"),
  );
});

test("LmdbTree: a long write lets the event loop run between slices", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context));
  let turns = 0;
  let pending: NodeJS.Immediate;
  const count = (): void => {
    turns++;
    pending = setImmediate(count);
  };
  pending = setImmediate(count);
  await tree.write(puts(10_000, "value"), logIndex(1));
  clearImmediate(pending);
  assert.ok(turns >= 5, `${turns} turns`);
  assert.equal(tree.stats().rows, 10_000);
  await tree.close();
});

test("LmdbTree: a reader between slices sees whole slices, a snapshot none", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context));
  await tree.write(puts(10_000, "old"), logIndex(1));
  const snapshot = tree.snapshot();
  const writing = tree.write([{ kind: "deleteRange", start: "", end: undefined }], logIndex(2));
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(keysOf(tree).length % 1000, 0);
  assert.equal(keysOf(snapshot).length, 10_000);
  assert.equal(tree.appliedIndex, 1);
  await writing;
  assert.equal(tree.appliedIndex, 2);
  assert.deepEqual(keysOf(tree), []);
  assert.equal(keysOf(snapshot).length, 10_000);
  snapshot.release();
  await tree.close();
});

test("LmdbTree: released snapshots free their pages", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context));
  for (let round = 0; round < 30; round++) {
    const snapshots = [tree.snapshot(), tree.snapshot()];
    await tree.write(puts(500, `round ${round}`), logIndex(round + 1));
    for (const snapshot of snapshots) snapshot.release();
  }
  const { bytesOnDisk, bytesUsed } = tree.stats();
  assert.ok(bytesOnDisk < 8 * bytesUsed, `${bytesOnDisk} on disk, ${bytesUsed} used`);
  await tree.close();
});

test("LmdbTree: nothing can be read or written after close()", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context));
  const snapshot = tree.snapshot();
  await tree.close();
  await tree.close();
  assert.throws(() => tree.get("a"), /after close/);
  assert.throws(
    () => snapshot.get("a"),
    (error) => isCronosError(error, "CLOSED"),
  );
  assert.throws(() => tree.snapshot(), /after close/);
  snapshot.release();
  await assert.rejects(tree.write([], logIndex(1)), /after close/);
});

test("LmdbTree: on a full disk writes are DISK_FULL, reads continue, and the tree recovers", async (context) => {
  const directory = await freshDirectory(context);
  const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", directory]);
  if (mounted.status !== 0) {
    context.skip("needs the right to mount a small file system");
    return;
  }
  try {
    const tree = openLmdbTree(directory);
    const large = puts(2000, "x".repeat(1000));
    await tree.write(large.slice(0, 1000), logIndex(1));
    await writeFile(join(directory, "ballast"), Buffer.alloc(5_000_000));
    const failed = tree.write(large, logIndex(2));
    await assert.rejects(failed, (error) => isCronosError(error, "DISK_FULL"));
    assert.equal(tree.appliedIndex, 1);
    // The slices that still fitted are committed.
    const kept = keysOf(tree);
    assert.ok(kept.length >= 1000 && kept.length < 2000);
    assert.equal(kept.at(-1), `k${String(kept.length - 1).padStart(5, "0")}`);
    await rm(join(directory, "ballast"));
    await tree.write(large, logIndex(2));
    assert.equal(keysOf(tree).length, 2000);
    await tree.close();
  } finally {
    spawnSync("umount", [directory]);
  }
});

test("LmdbTree reads its last commit after a failed write, and writes again", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context));
  await tree.write(puts(2000, "one"), logIndex(1));
  const held = tree.snapshot();
  const begun = held.range("", undefined)[Symbol.iterator]();
  begun.next();
  const failing = function* (): Generator<Mutation> {
    yield* puts(1500, "two");
    throw new Error("simulated");
  };
  for (let time = 0; time < 3; time++) {
    await assert.rejects(tree.write(failing(), logIndex(2)));
    assert.equal(keysOf(tree).length, 2000);
    assert.equal(String(tree.get("k01999")), "one 1999");
    const snapshot = tree.snapshot();
    assert.equal(String(snapshot.get("k01999")), "one 1999");
    snapshot.release();
    assert.ok(tree.stats().rows >= 0);
  }
  // Readers from before the file was reopened get an error instead of ending early.
  const isLost = (error: unknown) => isCronosError(error, "UNAVAILABLE");
  assert.throws(() => begun.next(), isLost);
  assert.throws(() => held.get("k00001"), isLost);
  held.release();
  await tree.write(puts(2000, "three"), logIndex(3));
  assert.equal(String(tree.get("k00001")), "three 1");
  assert.equal(tree.stats().rows, 2000);
  await tree.close();
});

test("LmdbTree rejects only the snapshot that exceeds the limit", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context), { pinsMax: 3 });
  const write = (n: number) => tree.write(puts(1, `${n}`), logIndex(n));
  const held = [];
  for (let n = 1; n <= 3; n++) {
    await write(n);
    held.push(tree.snapshot(), tree.snapshot());
  }
  await write(4);
  assert.throws(
    () => tree.snapshot(),
    (error) => isCronosError(error, "OVERLOADED"),
  );
  await write(5);
  assert.equal(String(tree.get("k00000")), "5 0");
  assert.deepEqual(
    held.map((each) => String(each.get("k00000"))),
    ["1 0", "1 0", "2 0", "2 0", "3 0", "3 0"],
  );
  for (const each of held.splice(0, 2)) each.release();
  assert.equal(String(tree.snapshot().get("k00000")), "5 0");
  await tree.close();
});

test("`where` tests each row once, and the rows of its scan outlast other reads", async (t) => {
  const directory = await freshDirectory(t);
  const tree = openLmdbTree(directory);
  const long = "x".repeat(50_000);
  const value = Buffer.from(`${long} 7`);
  await tree.write([...puts(100, "v"), { kind: "put", key: "k00100", value }], logIndex(1));
  const top = new Memtable();
  top.set("k00017", null);
  top.set("k00026", Buffer.from("new 7"));
  const view = new LayeredView(top.image(), [], tree);
  for (const reverse of [false, true]) {
    let tested = 0;
    const where = (bytes: Uint8Array): boolean => ++tested > 0 && String(bytes).endsWith("7");
    const found = [];
    for (const row of view.range("", undefined, { where, reverse })) {
      tree.get("k00050");
      found.push(row[1]);
    }
    const later = [2, 3, 4, 5, 6, 7, 8, 9].map((n) => `v ${n}7`);
    const expected = ["v 7", "new 7", ...later, `${long} 7`];
    assert.deepEqual(found.map(String), reverse ? expected.toReversed() : expected);
    assert.equal(tested, 100);
  }
  await damage(join(directory, "base.mdb"), "v 42");
  const rows = view.range("", undefined, { where: () => false });
  assert.throws(() => Array.from(rows, (row) => row[1]), { code: "CORRUPTION" });
  await tree.close();
});

test("LmdbTree: a range deletion invalidates only its own rows in the cache", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context));
  await tree.write(puts(100, "one"), logIndex(1));
  const keys = keysOf(tree);
  for (const key of keys) tree.get(key);
  await tree.write([{ kind: "deleteRange", start: "k00010", end: "k00020" }], logIndex(2));
  const reads = context.mock.method(RowCodec.prototype, "take");
  assert.deepEqual(
    keys.filter((key) => tree.get(key) === undefined),
    keys.slice(10, 20),
  );
  assert.equal(reads.mock.callCount(), 0);
  await tree.close();
});

test("LmdbTree does not cache a row that a running commit replaces", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context));
  await tree.write(puts(100, "one"), logIndex(1));
  const writing = tree.write(puts(100, "two"), logIndex(2));
  assert.equal(String(tree.get("k00050")), "one 50");
  await writing;
  assert.equal(String(tree.get("k00050")), "two 50");
  await tree.close();
});

test("LmdbTree sizes its slices according to the pace, within limits", async (context) => {
  const tree = openLmdbTree(await freshDirectory(context));
  const wanted = [0, 3_000, 1e9, 0];
  const committed: number[] = [];
  await tree.write(puts(12_500, "one"), logIndex(1), () => {
    return wanted[committed.push(tree.stats().rows) - 1] ?? assert.fail();
  });
  assert.deepEqual(committed, [0, 1_000, 4_000, 12_000]);
  await tree.close();
});
