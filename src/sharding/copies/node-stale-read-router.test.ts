import assert from "node:assert/strict";
import { test } from "node:test";
import { ReplicaNode } from "../../../test/support/replica-node.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import type { Engine } from "../../engine/engine.ts";

function write(all: SimulatedShards, second: number): Promise<unknown> {
  const lines = Array.from({ length: 30 }, (_, n) => `m,host=h${n} v=1 ${second}000000000`);
  return all.until(all.engine(0).series("db").write(lines.join("\n")));
}

async function count(all: SimulatedShards, engine: Engine): Promise<unknown> {
  const rows = await all.until(engine.series("db").query("SELECT count(v) FROM m"));
  return Number(rows[0]?.rows[0]?.["count"]);
}

test("a query reads the local replicas of all shards, whether they are followers or leaders", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  await all.until(all.engine(0).series("db").query("CREATE DATABASE db"));
  await write(all, 1);
  await all.time.advance(100);
  const node = await ReplicaNode.start(t, all, 1);
  assert.ok(await node.show());
  assert.equal(await count(all, node.engine), 30);
  await write(all, 2);
  await node.catchUp();
  assert.ok(await node.show());
  assert.equal(await count(all, node.engine), 60);

  const { shard } = all.engine(1).shardParts;
  t.mock.getter(shard, "isCurrent", () => false);
  assert.equal(await count(all, node.engine), 60, "without a lease");
  t.mock.restoreAll();
  for (const statement of ["DELETE FROM m", "DROP SERIES FROM m", "DROP DATABASE db"]) {
    const answer = all.until(node.engine.series("db").query(statement));
    await assert.rejects(answer, /This node is a follower/);
  }
  assert.equal(await count(all, all.engine(0)), 60);
});

test("replicas serve no reads until each has the data that was moved to its shard", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, spread: 2 });
  await all.until(all.engine(0).series("db").query("CREATE DATABASE db"));
  await write(all, 1);
  await all.time.advance(100);
  const node = await ReplicaNode.start(t, all);
  // Keys move first, so the replica of shard 2 gets the final slot map for keys, but no points.
  const { spread } = all.engine(0).seriesModels;
  const reach = spread.whenReachable.bind(spread);
  t.mock.method(spread, "whenReachable", async (shards?: number[]) => {
    t.mock.restoreAll();
    await all.engine(2).shardParts.shard.tipDurable();
    node.catchUpNow(2);
    return reach(shards);
  });
  await all.spreadOver(3);
  await node.catchUp(1);
  assert.equal(await node.show(), false, "a source is ahead");
  await node.catchUp(0);
  assert.equal(await node.show(), false, "a new owner is behind");
  await node.catchUp();
  assert.ok(await node.show());
  assert.equal(await count(all, node.engine), 30);
});
