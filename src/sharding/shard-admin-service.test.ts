import assert from "node:assert/strict";
import { test } from "node:test";
import { ShardedCluster } from "../../test/support/sharded-cluster.ts";
import { SimulatedShards } from "../../test/support/simulated-shards.ts";
import { ShardAdminService } from "./shard-admin-service.ts";
import type { ShardPlanChange } from "./shard-admin-service.ts";

test("ShardAdminService adds, splits, drains and evens out shards, and keys follow", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, spread: 1 });
  const keys = Array.from({ length: 200 }, (_, n) => `k${n}`);
  await all.until(all.connect(0).call(["MSET", ...keys.flatMap((key) => [key, key])]));
  const control = new ShardAdminService({ shards: all.shards(0) });
  const steps: readonly (readonly [ShardPlanChange, number[]])[] = [
    [{ kind: "add shards", count: 1 }, [8192, 8192]],
    [{ kind: "move slots", shard: 2, slots: [0, 999] }, [7192, 8192, 1000]],
    [{ kind: "drain shard", shard: 1 }, [8192, 0, 8192]],
    [{ kind: "move slots", shard: 1, slots: [5, 5] }, [8192, 1, 8191]],
    [{ kind: "rebalance" }, [5461, 5461, 5462]],
  ];
  for (const [change, slots] of steps) {
    await all.until(control.change(change));
    await all.until(all.shards(0).balancer.whenReached());
    const { isMoving, shards } = await all.until(control.status());
    assert.deepEqual([isMoving, shards.map((shard) => shard.slots)], [false, slots]);
    assert.equal(
      shards.reduce((sum, shard) => sum + (shard.keys ?? 0), 0),
      keys.length,
    );
    assert.deepEqual(await all.until(all.connect(1).call(["MGET", ...keys])), keys);
  }
  await assert.rejects(control.change({ kind: "drain node", node: "n1" }), /not part of a cluster/);
});

test("ShardAdminService keeps a drained node without shards until it is added again", async (t) => {
  const all = await ShardedCluster.start(t);
  const [first = ""] = all.leaders;
  await all.change({ kind: "move shard", shard: 1, node: first });
  await all.change({ kind: "drain node", node: first });
  assert.ok(!all.leaders.includes(first), String(all.leaders));
  const control = await all.control();
  const { drainedNodes, shards } = await all.until(control.status());
  assert.deepEqual([drainedNodes, shards[1]?.pinnedTo], [[first], undefined]);
  const refusals: readonly (readonly [ShardPlanChange, RegExp])[] = [
    [{ kind: "move shard", shard: 1, node: first }, /is drained/],
    [{ kind: "move shard", shard: 3, node: "n2" }, /from 0 to 2: got 3/],
    [{ kind: "drain node", node: "n4" }, /one of n1, n2, n3: got "n4"/],
  ];
  for (const [change, text] of refusals) await assert.rejects(control.change(change), text);
  await all.change({ kind: "add node", node: first });
  assert.deepEqual(all.leaders.toSorted(), ["n1", "n2", "n3"]);
  await all.change({ kind: "drain shard", shard: 2 });
  assert.equal((await all.until((await all.control()).status())).shards[2]?.isUp, true);
});
