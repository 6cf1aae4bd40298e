import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex } from "../../base/ids.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { repairRuns } from "./repair-runs.ts";
import { openRunTree } from "./run-tree.ts";
import { verifyRunTree } from "./verify-run-tree.ts";

const rules = [{ prefix: "", bytes: 1 }];
const count = 2_000;
const keyOf = (n: number) => `k${String(n).padStart(6, "0")}`;

/** A tree of one run with many pages. */
async function treeOnDisk(): Promise<{ disk: SimulatedDisk; file: string; size: number }> {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const tree = await openRunTree(disk, "tree", { rules });
  const rows = Array.from({ length: count }, (_, n) => {
    return { kind: "put", key: keyOf(n), value: Buffer.from(`value ${n}`.repeat(5)) } as const;
  });
  await tree.write(rows, logIndex(1));
  await tree.close();
  const name = (await disk.list("tree")).find((each) => each.endsWith(".run"));
  const file = `tree/${name}`;
  const size = await (await disk.open(file, { mode: "read" })).size();
  return { disk, file, size };
}

async function rowsLeft(disk: SimulatedDisk, reverse: boolean): Promise<number> {
  const tree = await openRunTree(disk, "tree", { rules });
  const rows = Array.from(tree.range("", undefined, { reverse }), ([key]) => key);
  assert.equal(new Set(rows).size, rows.length);
  for (let n = 0; n < count; n++) {
    assert.equal(tree.get(keyOf(n)) !== undefined, rows.includes(keyOf(n)));
  }
  await tree.close();
  return rows.length;
}

test("repairRuns() corrects one wrong byte anywhere in a page", async () => {
  const { disk, file, size } = await treeOnDisk();
  // The footer is not a page, so it cannot be repaired.
  for (let at = 3; at < size - 100; at += 4_001) {
    disk.flipBit(file, at, at % 8);
    const { repaired, lost } = await repairRuns(disk, "tree", false);
    assert.deepEqual([repaired.length, lost], [1, []], `byte ${at}`);
  }
  assert.deepEqual((await verifyRunTree(disk, "tree")).faults, []);
  assert.equal(await rowsLeft(disk, false), count);
});

for (const [where, at] of [
  ["first", 10],
  ["a", 30_000],
] as const) {
  test(`repairRuns() discards ${where} page of rows only if the loss is accepted`, async () => {
    const { disk, file } = await treeOnDisk();
    for (const byte of [0, 20, 40]) disk.flipBit(file, at + byte, 1);
    const told = await repairRuns(disk, "tree", false);
    assert.equal(told.lost.length, 1);
    assert.equal((await verifyRunTree(disk, "tree")).faults.length, 1);
    assert.deepEqual((await repairRuns(disk, "tree", true)).lost, told.lost);
    assert.deepEqual((await verifyRunTree(disk, "tree")).faults, []);
    const left = await rowsLeft(disk, false);
    assert.ok(left < count && left > count - 300, `${left} rows`);
    assert.equal(await rowsLeft(disk, true), left);
  });
}

const brokenFiles = {
  "is missing": (disk: SimulatedDisk, file: string) => disk.remove(file),
  "lacks its end": async (disk: SimulatedDisk, file: string) => {
    const opened = await disk.open(file, { mode: "write" });
    await opened.truncate(20_000);
    await opened.close();
  },
};

for (const [what, breakFile] of Object.entries(brokenFiles)) {
  test(`repairRuns() drops a file that ${what} only if the loss is accepted`, async () => {
    const { disk, file } = await treeOnDisk();
    await breakFile(disk, file);
    const told = await repairRuns(disk, "tree", false);
    assert.match(told.lost.join(), /^Points in tree\/\d+\.run, up to 2000 rows: .*missing$/);
    assert.ok((await verifyRunTree(disk, "tree")).faults.length > 0);
    assert.deepEqual((await repairRuns(disk, "tree", true)).lost, told.lost);
    assert.deepEqual((await repairRuns(disk, "tree", true)).lost, []);
    assert.deepEqual((await verifyRunTree(disk, "tree")).faults, []);
    assert.equal(await rowsLeft(disk, false), 0);
  });
}
