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
