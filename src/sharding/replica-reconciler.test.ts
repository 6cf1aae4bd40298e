import assert from "node:assert/strict";
import { test } from "node:test";
import { REPLACE_AFTER_MS, ShardedCluster } from "../../test/support/sharded-cluster.ts";
import { noFaults } from "../../test/support/simulated-stream.ts";

async function loads(all: ShardedCluster): Promise<number[]> {
  await all.settled();
  await all.time.advance(100);
  return all.names.map((node) => all.storedOn(node).length - 1);
}

test("ReplicaReconciler changes nothing until it is configured, and drains and adds nodes", async (t) => {
  const all = await ShardedCluster.start(t, { shards: 4 });
  await all.until(all.connect(0).call("MSET a 1 b 2 c 3 d 4"));
  assert.deepEqual(await loads(all), [3, 3, 3]);
  await all.change({ kind: "set replicas", count: 2 });
  assert.deepEqual(await loads(all), [2, 2, 2]);
  await all.change({ kind: "drain node", node: "n1" });
  assert.deepEqual(await loads(all), [0, 3, 3]);
  const refused = (await all.control()).change({ kind: "drain node", node: "n2" });
  await assert.rejects(all.until(refused), /2 replicas need as many running nodes, not 1/);
  await all.change({ kind: "add node", node: "n1" });
  assert.deepEqual(await loads(all), [2, 2, 2]);
  await all.change({ kind: "set replicas", count: "all" });
  await all.time.advance(2_000);
  assert.deepEqual(await loads(all), [3, 3, 3]);
  assert.deepEqual(await all.until(all.connect(0).call("MGET a b c d")), ["1", "2", "3", "4"]);
});

test("ReplicaReconciler replaces a dead node in time, which drops its copy on return", async (t) => {
  const all = await ShardedCluster.start(t, { shards: 2, replicas: 2 });
  const [name = ""] = all.nodesOf(1);
  const dead = all.storedOn(name);
  for (const replica of dead) replica.kill();
  await all.time.advance(REPLACE_AFTER_MS);
  const { shards } = await all.until((await all.control()).status());
  assert.deepEqual([all.nodesOf(1).length, shards[1]?.behind], [1, [name]]);
  await all.when(() => all.nodesOf(1).length === 2);
  await all.settled();
  const warnings = all.replicaWarnings.map((each) => each.split(":")[0]);
  assert.deepEqual(warnings, [`The replica of shard 1 on node ${name} is down`]);
  const { log } = all.parts[1] ?? assert.fail();
  const client = all.connect(1);
  for (let round = 0; round < 8; round++) {
    await all.until(client.call(["MSET", "a", "x".repeat(70_000), "b", "x".repeat(70_000)]));
    await all.time.advance(500);
  }
  const stream = log.connect({ clock: all.time, random: all.random, faults: noFaults });
  const state = await all.until(stream.state());
  assert.ok(state.bytes < 4 * 70_000, `The log is kept for the replaced node: ${state.bytes}`);
  for (const replica of dead) await replica.start();
  await all.when(() => all.storedOn(name).length === 1);
});

test("ReplicaReconciler waits for the holders of a shard if all of them are down", async (t) => {
  const all = await ShardedCluster.start(t, { shards: 2, nodes: 4, replicas: 2 });
  await all.until(all.connect(0).call("MSET a 1 b 2"));
  const dead = all.nodesOf(1).flatMap((node) => all.storedOn(node));
  for (const replica of dead) replica.kill();
  await all.time.advance(3 * REPLACE_AFTER_MS);
  assert.deepEqual(all.nodesOf(1), []);
  for (const replica of dead.slice(0, 2)) await replica.start();
  await all.when(() => all.nodesOf(1).length === 2);
  await all.settled();
  assert.deepEqual(await all.until(all.connect(0).call("MGET a b")), ["1", "2"]);
});
