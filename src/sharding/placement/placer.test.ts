import assert from "node:assert/strict";
import { test } from "node:test";
import { startTenants } from "../../../test/support/sharded-tenants.ts";
import { seeds } from "../../../test/support/torture.ts";
import { queuedMovePrefix, rowsWithPrefix } from "../../engine/layout/rows.ts";

test("namespaces stay together and evenly spread when the shards change", async (t) => {
  const world = await startTenants(t, 6, { spread: 1 });
  for (const [change, expected] of [
    [{ kind: "add shards", count: 1 }, "0000 0000 0000 1111 1111 1111"],
    [{ kind: "add shards", count: 1 }, "0000 0000 2222 1111 1111 2222"],
    [{ kind: "drain shard", shard: 1 }, "0000 0000 2222 0000 2222 2222"],
  ] as const) {
    await world.request(change);
    await world.settled();
    assert.equal(world.names.map((name) => world.shardsOf(name)).join(" "), expected);
  }
  const { shards } = await world.all.until(world.control().status());
  assert.deepEqual(
    shards.map(({ homeOf }) => String(homeOf)),
    ["global,t1,t2,t4", "", "t3,t5,t6"],
  );
  const toDrained = world.request({ kind: "move namespace", namespace: "t1", shard: 1 });
  await assert.rejects(toDrained, /one of 0, 2, got 1/);
});

test("a topic that was moved away stays there, until its namespace is moved as a whole", async (t) => {
  const { all, request, settled, shardsOf } = await startTenants(t, 1);
  await request({ kind: "move topic", namespace: "t1", topic: "x", shard: 2 });
  await all.until(all.shards(0).balancer.moveHome(1, 1));
  await settled();
  assert.equal(shardsOf("t1"), "1121");
  await request({ kind: "move namespace", namespace: "t1", shard: 1 });
  await settled();
  assert.equal(shardsOf("t1"), "1111");
});

test("a restart keeps the moves that wait for their turn", async (t) => {
  const { all, request, settled, shardsOf } = await startTenants(t, 2);
  all.kill(2);
  for (const namespace of ["t1", "t2"]) {
    await request({ kind: "move topic", namespace, topic: "x", shard: 2 });
    await request({ kind: "move bucket", namespace, bucket: "x", shard: 2 });
  }
  await all.restart(0, "power loss");
  await all.restart(2);
  await settled();
  assert.deepEqual([shardsOf("t1"), shardsOf("t2")], ["0022", "1122"]);
  assert.deepEqual(rowsWithPrefix(all.engine(0).shardParts.shard.tip, queuedMovePrefix), []);
});

for (const seed of seeds(1, 30)) {
  test(`a namespace arrives completely after a kill during its move, seed ${seed}`, async (t) => {
    const world = await startTenants(t, 1, { seed, delayMsMax: 2 });
    const { all, db } = world;
    for (let round = 1; round <= 8; round++) {
      const shard = round % 3;
      await world.request({ kind: "move namespace", namespace: "t1", shard });
      for (let ms = all.random.below(80); ms > 0; ms--) await all.time.advance(1);
      await all.restart(all.random.below(3), "power loss");
      await world.settled();
      assert.equal(world.shardsOf("t1"), String(shard).repeat(4));
      assert.deepEqual(await db.find("x", { $db: "t1" }), [{ _id: 0 }]);
      assert.equal(await all.until((await world.connect("t1")).call("ZGET k")), "v");
      assert.equal((await all.until(all.engine(0).stats())).eventsReady, 1);
    }
  });
}
