import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { interruptFlushAfter } from "../../../test/support/interrupted-flush.ts";
import { seeds } from "../../../test/support/torture.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { repairDatabaseFiles } from "./repair-data.ts";
import { createRepairDependencies } from "./repair-dependencies.ts";
import { saveDivergedRows } from "../../engine/open/diverged-rows.ts";
import { startStandaloneLog } from "../../engine/open/leave-cluster.ts";
import { openOnDiskBaseTree } from "../../engine/open/open-file-tree.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import type { BaseTree, Mutation } from "../../store/base-tree.ts";
import { openMemoryTree } from "../../store/memory/memory-tree.ts";
import { Memtable } from "../../store/memtable.ts";
import { iterateSnapshotMutations } from "../../store/memtable/snapshot-mutation-iterator.ts";

const GIB = 2 ** 30;
const rowsOf = (tree: BaseTree) =>
  Array.from(tree.range("", undefined), ([key, value]) => [
    key,
    Buffer.from(value).toString("hex"),
  ]);

/** "Si" is in run files, and the other prefixes are in LMDB. */
function randomFlush(random: SeededRandom): Iterable<Mutation> {
  const rows = new Memtable();
  const key = () => `${["K", "Si\x02", "\xff"][random.below(3)]}${random.below(9_000)}`;
  rows.deleteRange("K1", "K2");
  rows.deleteRange("\xff8", undefined);
  for (let n = 0; n < 9_000; n++)
    rows.set(key(), random.below(5) === 0 ? null : random.bytes(random.below(50)));
  rows.set("Klarge", Buffer.alloc(700_000, random.below(256)));
  return iterateSnapshotMutations(rows.image());
}

/** Completes one flush, and stops the second after that many commits. */
async function interruptFlush(t: TestContext, { seed = 1, commits = 1, freeBytes = 2 * GIB }) {
  const path = await mkdtemp(join(tmpdir(), "cronosdb-journal-"));
  t.after(() => rm(path, { recursive: true }));
  const directory = join(path, "store");
  const disk = new RealDisk();
  t.mock.method(disk, "freeBytes", async () => freeBytes);
  const tree = await openOnDiskBaseTree(disk, directory, { warn: assert.fail, hasRemoteLog: true });
  const [random, expected] = [new SeededRandom(seed), openMemoryTree()];
  const [first, second] = [randomFlush(random), randomFlush(random)];
  await expected.write(first, logIndex(5));
  await expected.write(second, logIndex(9));
  await tree.write(first, logIndex(5));
  assert.equal(existsSync(`${directory}/flush`), false);
  await interruptFlushAfter(t, commits, () => tree.write(second, logIndex(9)));
  return { path, directory, tree, expected };
}

async function openForRepair(directory: string) {
  const tree = await createRepairDependencies().openStore(directory);
  const state = { indexes: [tree.appliedIndex, tree.wholeFrom], rows: rowsOf(tree) };
  await tree.close();
  return state;
}

for (const seed of seeds(2)) {
  test(`a repair completes an interrupted flush without the log (seed ${seed})`, async (t) => {
    const { directory, tree, expected } = await interruptFlush(t, { seed, commits: seed % 4 });
    await tree.close();
    assert.deepEqual(await openForRepair(directory), { indexes: [9, 9], rows: rowsOf(expected) });
    assert.equal(existsSync(`${directory}/flush`), false);
  });
}

test("a truncated or damaged copy is not used", async (t) => {
  const { directory, tree } = await interruptFlush(t, {});
  await tree.close();
  const whole = await readFile(`${directory}/flush`);
  const flipped = whole.map((byte, at) => (at === 5_000 ? byte ^ 1 : byte));
  for (const bytes of [
    whole.subarray(0, 0),
    whole.subarray(0, 13),
    whole.subarray(0, -1),
    flipped,
  ]) {
    await writeFile(`${directory}/flush`, bytes);
    assert.deepEqual((await openForRepair(directory)).indexes, [5, 9]);
  }
});

test("the copy is not used after other rows were written", async (t) => {
  const { directory, tree } = await interruptFlush(t, {});
  await tree.write(randomFlush(new SeededRandom(2)), tree.appliedIndex);
  await tree.close();
  assert.deepEqual((await openForRepair(directory)).indexes, [5, 9]);
});

test("a flush on a nearly full disk has no copy", async (t) => {
  const { directory, tree } = await interruptFlush(t, { freeBytes: GIB / 2 });
  await tree.close();
  assert.equal(existsSync(`${directory}/flush`), false);
});

const disk = new RealDisk();
const openStore = (directory: string) => openOnDiskBaseTree(disk, directory, { warn: assert.fail });

test("a copy that a repair has not used never completes a later flush", async (t) => {
  const { directory, tree } = await interruptFlush(t, { commits: 0 });
  // This is the state of a node that was killed before its flush had changed the store.
  await tree.forgetInterruptedWrite?.();
  await tree.close();
  assert.deepEqual((await openForRepair(directory)).indexes, [5, 5]);
  const standalone = await openStore(directory);
  const flush = () => standalone.write(randomFlush(new SeededRandom(2)), logIndex(8));
  await interruptFlushAfter(t, 1, flush);
  await standalone.close();
  assert.deepEqual((await openForRepair(directory)).indexes, [5, 8]);
});

test("detaching a killed node removes the copy", async (t) => {
  const { path, directory, tree } = await interruptFlush(t, {});
  await tree.close();
  const position = { index: logIndex(9), chain: 0, time: 0, epoch: epoch(0) };
  const options = { disk, random: new SeededRandom(1), info: () => {}, warn: assert.fail };
  await startStandaloneLog(path, { position, newest: 9 }, options);
  assert.equal(existsSync(`${directory}/flush`), false);
});

test("the saved rows of a diverged node have the whole interrupted flush", async (t) => {
  const { path, tree, expected } = await interruptFlush(t, {});
  const saved = await saveDivergedRows(path, { disk, base: tree, openStore });
  await tree.close();
  const state = await openForRepair(`${saved}/store`);
  assert.deepEqual(state, { indexes: [9, 9], rows: rowsOf(expected) });
});

test("without a copy, their repair reports the parts of transactions", async (t) => {
  const { path, tree } = await interruptFlush(t, { freeBytes: GIB / 2 });
  const saved = await saveDivergedRows(path, { disk, base: tree, openStore });
  await tree.close();
  const { lost } = await repairDatabaseFiles(saved, createRepairDependencies());
  assert.match(lost.join(), /Parts of the transactions in records 6 to 9/);
});
