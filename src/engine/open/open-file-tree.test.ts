import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { logIndex } from "../../base/ids.ts";
import { encodeKeyU32 } from "../../base/key.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { openOnDiskBaseTree } from "./open-file-tree.ts";
import { machineClock } from "../../ports/real-clock.ts";
import { SimulatedNode } from "../../../test/support/simulated-node.ts";

test("openOnDiskBaseTree() keeps each window of blocks in files of its own", async (context) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-tree-"));
  context.after(() => rm(directory, { recursive: true }));
  const tree = await openOnDiskBaseTree(new RealDisk(), directory, { warn: assert.fail });
  const value = Buffer.alloc(100);
  const windows = [1, 2, 3].map((hour) => `Sb${encodeKeyU32(7)}${encodeKeyU32(hour)}`);
  const keys = ["E1", ...windows.map((window) => `${window}${encodeKeyU32(1)}`), "Sc1", "Si\x01x"];
  await tree.write(
    keys.map((key) => ({ kind: "put", key, value })),
    logIndex(1),
  );
  assert.equal((await readdir(`${directory}/runs`)).length, 5);
  assert.deepEqual(
    Array.from(tree.range("", undefined), ([key]) => key),
    keys,
  );
  const [start = "", , end] = windows;
  await tree.write([{ kind: "deleteRange", start, end }], logIndex(2));
  await tree.close();
  assert.equal((await readdir(`${directory}/runs`)).length, 3);
  assert.ok((await readdir(directory)).includes("base.mdb"));
});

test("a simulated node writes and merges run files without the machine's scheduler", async (t) => {
  const turns = t.mock.method(machineClock, "afterPromises");
  const node = new SimulatedNode(1);
  const db = await node.open();
  await db.series("m").createDatabase();
  for (let round = 0; round < 6; round++) {
    const lines = Array.from({ length: 600 }, (_, n) => `cpu,host=h${n}-${round} value=1`);
    await db.series("m").write(lines.join("\n"));
    await db.admin.compact();
  }
  await db.close();
  assert.ok((await node.disk.list("data/store/runs")).some((name) => name.endsWith(".run")));
  assert.equal(turns.mock.callCount(), 0);
});
