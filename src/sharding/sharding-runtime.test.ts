import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../test/support/simulated-shards.ts";
import { must } from "../base/assert.ts";
import { openMemoryTree } from "../store/memory/memory-tree.ts";
import { openDirectory } from "../engine/open/open.ts";

test("report() has the statistics of each shard, except for a shard that does not reply", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  await all.connect(0).call(`SET ${all.keyOn(1)} 1`);
  all.processes[2]?.clock.pause();
  const reports = await all.until(all.shards(0).report(), 500);
  const shown = reports.map(({ slots, figures }) => [slots, figures?.keys, figures?.prepared]);
  assert.deepEqual(shown, [
    [5461, 0, 0],
    [5461, 1, 0],
    [5462, undefined, undefined],
  ]);
});

test("one shard of several does not open as a database", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  for (const [shard, message] of [/shards\/1, which is missing/, /only shard 1 of/].entries()) {
    all.kill(shard);
    const { disk, tree } = must(all.storages[shard]);
    const openBaseTree = async () => openMemoryTree(tree);
    const opened = openDirectory("data", {
      clock: all.time,
      disk,
      random: all.random,
      openBaseTree,
    });
    const code = shard === 0 ? "CORRUPTION" : "INVALID_ARGUMENT";
    await assert.rejects(all.until(opened), { code, message });
  }
});
