import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("a transaction reads each shard as of its first use, and is checked on each", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const one = all.connect(0);
  const other = all.connect(1);
  await one.pipeline("BEGIN", `GET ${all.keyOn(2, "first")}`);
  await other.call(`SET ${c} new`);
  assert.deepEqual(await one.pipeline(`GET ${c}`, `SET ${b} 1`), [undefined, "OK"]);
  assert.match(String(await one.call("COMMIT")), new RegExp(`^-NOT_COMMITTED .* key ${c}`));
  assert.equal(await other.call(`GET ${b}`), undefined);
});

test("blind writes do not conflict, and neither do reads of one shard", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const writer = all.connect(0);
  const reader = all.connect(0);
  const other = all.connect(1);
  await writer.pipeline("BEGIN", `MSET ${b} 1 ${c} 1`);
  await reader.pipeline("BEGIN", `GET ${c}`);
  await other.call(`MSET ${b} 2 ${c} 2`);
  assert.deepEqual([await writer.call("COMMIT"), await reader.call("COMMIT")], ["OK", "OK"]);
  assert.deepEqual(await other.pipeline(`MGET ${b} ${c}`, "DBSIZE"), [["1", "1"], "2"]);
});

test("BEGIN EXCLUSIVE does not wait for a retry, which its locks keep from committing", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const [a, b] = all.keys();
  const [retrying, holder] = [all.connect(0), all.connect(1)];
  const attempt = ["BEGIN", `GET ${a}`, `GET ${b}`, `SET ${a} 1`, `SET ${b} 1`];
  await retrying.pipeline(...attempt);
  await holder.pipeline(`SET ${a} 0`, `SET ${b} 0`);
  assert.match(String(await retrying.call("COMMIT")), /NOT_COMMITTED/);
  await retrying.pipeline(...attempt);
  assert.equal(await all.isPending(holder.call("BEGIN EXCLUSIVE")), false);
  assert.equal(await holder.call("COMMIT"), "OK");
  assert.equal(await all.until(retrying.call("COMMIT")), "OK");
});

test("an exclusive transaction stays so while it works on one shard", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const [, b] = all.keys();
  const begin = t.mock.method(all.engine(0).shardParts.shard, "begin");
  const holder = all.connect(0);
  await holder.pipeline("BEGIN EXCLUSIVE", `GET ${b}`);
  const set = all.connect(1).call(`SET ${b} 1`);
  // A long call on documents uses the transaction in this way, without a message from the client.
  for (let step = 0; step < 10; step++) {
    await all.time.advance(300);
    begin.mock.calls[0]?.result?.get("row");
  }
  assert.ok(await all.isPending(set));
  await all.time.advance(1_100);
  assert.equal(await set, "OK");
});

test("BEGIN EXCLUSIVE holds the keys of all shards, until it is idle for too long", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, , c] = all.keys();
  const holder = all.connect(1);
  await holder.call("BEGIN EXCLUSIVE");
  const set = all.connect(2).call(`SET ${c} 1`);
  assert.ok(await all.isPending(set));
  await all.time.advance(1_100);
  assert.equal(await set, "OK");
});
