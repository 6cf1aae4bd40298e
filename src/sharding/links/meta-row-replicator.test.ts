import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";
import { loadedScriptsPrefix } from "../../engine/scripts/script-rows.ts";

test("all processes have a change to users or namespaces when it is acknowledged", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const admin = all.connect(1);
  const ann = all.connect(2);
  await admin.pipeline("ACL SETUSER ann on nopass +@all ~* ns:shop", "NAMESPACE CREATE shop");
  const [, b] = all.keys();
  const answers = await ann.pipeline("AUTH ann x", "NAMESPACE USE shop", `SET ${b} 1`);
  assert.deepEqual(answers, ["OK", "OK", "OK"]);
  await all.connect(2).call("AUTH nobody x");
  await all.settle();
  assert.equal(all.engine(0).users.denials.entries[0]?.entry.user, "nobody");
  await admin.call("ACL DELUSER ann");
  await all.settle();
  assert.ok(ann.isClosed);
});

test("a process that was down catches up, and purges namespaces", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const admin = all.connect(0);
  const [, b, c] = all.keys();
  await admin.pipeline("NAMESPACE CREATE shop", "NAMESPACE USE shop", `MSET ${b} 1 ${c} 1`);
  all.kill(2);
  await admin.pipeline("NAMESPACE USE global", "NAMESPACE REMOVE shop", "NAMESPACE PURGE shop");
  all.engine(0).users.requirePassword("secret");
  await all.restart(2);
  assert.deepEqual(all.keyCounts(), [0, 0, 0]);
  for (const shard of [1, 2]) {
    const answers = await all.connect(shard).pipeline("PING", "AUTH secret", "PING");
    assert.deepEqual(answers, ["-NOAUTH Authentication required.", "OK", "PONG"]);
  }
});

test("a shard with an empty or foreign directory refuses to serve", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  all.kill(1);
  all.kill(2);
  all.storages.splice(1, 2, all.newStorage(), must(all.storages[1]));
  await assert.rejects(all.until(all.open(1)), /shards\/1 is empty, but should have keys/);
  await assert.rejects(all.until(all.open(2)), /shards\/2 does not belong/);
});

test("a process catches up on few rows that exceed one operation", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const { shard } = all.engine(0).shardParts;
  const row = Buffer.alloc(shard.operationBytesMax / 2);
  const keys = ["a", "b"].map((name) => loadedScriptsPrefix + name.repeat(40));
  all.kill(1);
  for (const key of keys) await all.until(shard.execute((tx) => tx.put(key, row)));
  await all.restart(1);
  const { tip } = all.engine(1).shardParts.shard;
  for (const key of keys) assert.equal(tip.get(key)?.length, row.length);
});
