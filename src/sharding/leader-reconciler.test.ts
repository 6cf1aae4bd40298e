import assert from "node:assert/strict";
import { test } from "node:test";
import { ShardedCluster } from "../../test/support/sharded-cluster.ts";

test("LeaderReconciler distributes the leaders over the nodes, and again when a node returns", async (t) => {
  const all = await ShardedCluster.start(t);
  assert.deepEqual(all.leaders.toSorted(), ["n1", "n2", "n3"]);
  const gone = all.replicas.filter(({ name }) => name === all.leaders[1]);
  for (const replica of gone) replica.kill();
  await all.when(() => all.leaders.every(Boolean));
  assert.equal(new Set(all.leaders).size, 2);
  for (const replica of gone) await replica.start();
  await all.when(() => all.leaders.every(Boolean) && new Set(all.leaders).size === 3);
});

test("no command of another shard's client fails while a shard is handed over", async (t) => {
  const all = await ShardedCluster.start(t);
  const client = all.connect(0);
  const counts = Array.from({ length: 6 }, (_, n) => `INCR k${n}`);
  const state = { isOver: false };
  const working = (async () => {
    for (let round = 1; !state.isOver; round++) {
      assert.deepEqual(await client.pipeline(...counts), Array(6).fill(String(round)));
      assert.equal(await client.call("MSET a 1 b 2 c 3"), "OK");
    }
  })();
  for (const node of ["n1", "n2", "n3"]) {
    await all.change({ kind: "move shard", shard: 2, node });
    assert.equal(all.leaders[2], node);
  }
  state.isOver = true;
  await all.until(working);
});
