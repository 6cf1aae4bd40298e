import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryStateFile } from "../../test/support/memory-state-file.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { MemoryTreeStorage, openMemoryTree } from "../store/memory/memory-tree.ts";
import type { ClusterNodeOptions } from "./node-options.ts";
import { ReplicaDataManager } from "./replica-data-manager.ts";

async function opened() {
  const clock = new SimulatedClock();
  const files = { copyPlace: memoryStateFile(), historyFile: memoryStateFile() };
  const base = openMemoryTree(new MemoryTreeStorage());
  const options = { ...files, clock, base, log: { name: "log" }, memtableBytesMax: 1_000 };
  return { clock, rows: await ReplicaDataManager.open(options as unknown as ClusterNodeOptions) };
}

test("ReplicaDataManager persists new records every 3 s, one flush at a time", async () => {
  const { clock, rows } = await opened();
  const ends: (() => void)[] = [];
  const owner = { flush: () => new Promise<void>((resolve) => ends.push(resolve)) };
  const flushesAfter = async (ms: number, index: number): Promise<number> => {
    await clock.advance(ms);
    rows.flushIfDue(index, owner);
    return ends.length;
  };
  assert.equal(await flushesAfter(2_999, 1), 0);
  assert.equal(await flushesAfter(1, 1), 1);
  assert.equal(await flushesAfter(5_000, 2), 1, "the first has not ended");
  ends[0]?.();
  assert.equal(await flushesAfter(1, 1), 1, "nothing is new");
  assert.equal(await flushesAfter(1, 2), 2);
});

test("ReplicaDataManager may be copied only while they are checked and not discarded", async () => {
  const { rows } = await opened();
  assert.equal(rows.mayBeCopied, false);
  rows.isChecked = true;
  assert.equal(rows.mayBeCopied, true);
  await rows.discard();
  assert.deepEqual([rows.mayBeCopied, rows.isWhole, rows.mustCopy], [false, false, true]);
});
