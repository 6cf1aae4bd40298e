import assert from "node:assert/strict";
import { test } from "node:test";
import {
  connectToNamespace,
  createMaps,
  versionstampCommand,
} from "../../../test/support/sharded-maps.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import type { TestContext } from "node:test";
import { orderedMapLockStripes } from "./lock-names.ts";

/**
 * Shard 2 has prepared commands on its map. Shard 1, the commit-point shard, is paused before it
 * commits.
 */
async function inDoubt(t: TestContext, ...commands: (string | string[])[]) {
  const all = await SimulatedShards.start(t, { count: 4 });
  await createMaps(all);
  const client = await connectToNamespace(all, "m2");
  await client.pipeline("BEGIN", ...commands, `SET ${all.keyOn(1)} 1`);
  all.processes[1]?.clock.pause();
  const commit = client.call("COMMIT");
  await all.settle();
  await all.restart(2, "power loss");
  const waits = async (command: string | string[]): Promise<boolean> => {
    return all.isPending((await connectToNamespace(all, "m2", 3)).call(command));
  };
  return { all, commit, waits };
}

test("orderedMapLockStripes() spreads keys that are alike", () => {
  const keys = Array.from({ length: 64 }, (_, n) => `user:${n}`);
  assert.ok(new Set(orderedMapLockStripes(1, keys)).size > 32);
});

test("a prepared entry keeps ranges waiting, but not other entries", async (t) => {
  const { all, commit, waits } = await inDoubt(t, "ZINC.I64 a 1");
  assert.deepEqual([await waits("ZSET b 1"), await waits("ZINC.I64 a 1")], [false, true]);
  assert.ok(await waits("ZGETRANGE * *"));
  all.processes[1]?.clock.resume();
  assert.equal(await all.until(commit), "OK");
  assert.equal(await all.until(all.engine(0).zmap("m2").i64.get("a")), 2n);
});

test("a range that was read is safe from new entries while it is prepared", async (t) => {
  const { waits } = await inDoubt(t, "ZGETRANGE a c");
  assert.deepEqual([await waits("ZGETRANGE * *"), await waits("ZSET b 1")], [false, true]);
});

test("a later stamp cannot commit before a prepared stamp", async (t) => {
  const { all, waits } = await inDoubt(t, versionstampCommand("a"));
  const param = Buffer.alloc(14);
  assert.ok(
    await all.isPending(all.engine(0).zmap("m2").mutate("b", "SET_VERSIONSTAMPED_VALUE", param)),
  );
  assert.ok(await waits(versionstampCommand("c")));
});
