import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createNamespaces,
  MANY_NAMESPACES,
  treeOn,
} from "../../../test/support/many-namespaces.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";
import { loadedScriptsPrefix } from "../../engine/scripts/script-rows.ts";
import { namespaceRowPrefix } from "../../models/namespaces/rows.ts";
import { SentMetaRows } from "./sent-meta-rows.ts";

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

test("a change to a user does not make the other processes read all users", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const admin = all.connect(0);
  await admin.pipeline("ACL SETUSER ann on", "ACL SETUSER bob on");
  const { users } = all.engine(1);
  const reloads = t.mock.method(users, "reload").mock;
  await admin.pipeline("ACL SETUSER ann off", "ACL DELUSER bob");
  assert.deepEqual([users.find("ann")?.access.state.isOn, users.find("bob")], [false, undefined]);
  assert.equal(reloads.callCount(), 0);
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

test("the meta shard reads the namespaces in slices when it starts", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  all.kill(1);
  await createNamespaces(all);
  const { prototype } = SentMetaRows;
  const { load } = prototype;
  const loadedAtPause: number[] = [];
  t.mock.method(prototype, "load", function (this: SentMetaRows, ...args: Parameters<typeof load>) {
    queueMicrotask(() => loadedAtPause.push(this.namespaces.size));
    return load.apply(this, args);
  });
  await all.restart(0);
  assert.ok(must(loadedAtPause[0]) < MANY_NAMESPACES);
  await all.restart(1);
  assert.ok(treeOn(all, 1) === treeOn(all, 0));
});

test("the data of purged namespaces is found without a scan of the namespaces", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  await createNamespaces(all, 300);
  const admin = all.connect(0);
  const [, key] = all.keys();
  const writes = Array.from({ length: 300 }, (_, at) => [`NAMESPACE USE n${at}`, `SET ${key} 1`]);
  await all.until(admin.pipeline(...writes.flat(), "NAMESPACE USE global"));
  const scans = t.mock.method(all.engine(1).shardParts.shard.tip, "range");
  await all.until(admin.pipeline("NAMESPACE REMOVE n299", "NAMESPACE PURGE n299"));
  await all.time.advance(100);
  assert.ok(scans.mock.calls.every((call) => call.arguments[0] !== namespaceRowPrefix));
  assert.deepEqual(all.keyCounts(), [0, 299]);
});
