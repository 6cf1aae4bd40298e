import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { isSlotMigrationComplete, completedSlotMapVersionKey } from "./rows.ts";

test("all shards know the completed map version, also in an older directory", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const { version } = all.shards(0).routes.map;
  const reached = (of: number): boolean[] => {
    return [0, 1, 2].map((shard) =>
      isSlotMigrationComplete(all.engine(shard).shardParts.shard.tip, of),
    );
  };
  assert.deepEqual(reached(version), [true, true, true]);
  assert.deepEqual(reached(version - 1), [false, false, false]);
  await all.until(
    all.engine(0).shardParts.shard.execute((tx) => tx.delete(completedSlotMapVersionKey)),
  );
  assert.deepEqual(reached(version), [false, false, false]);
  await all.until(all.shards(0).balancer.whenReached());
  assert.deepEqual(reached(version), [true, true, true]);
});
