import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import type { TestContext } from "node:test";
import { closedReply } from "../../../test/support/pipe-client.ts";
import { PreparedTransactionStore } from "./prepared.ts";

/**
 * Shard 2 has prepared a write of its key. Shard 1, the commit-point shard, is paused before it
 * commits.
 */
async function inDoubt(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(0);
  await client.pipeline("BEGIN", `SET ${b} 1`, `SET ${c} 1 PX 60000`);
  all.processes[1]?.clock.pause();
  const commit = client.call("COMMIT");
  await all.settle();
  return { all, b, c, commit };
}

test("a prepared transaction keeps its locks over a restart, and then commits", async (t) => {
  const { all, b, c, commit } = await inDoubt(t);
  await all.restart(2, "power loss");
  const reader = all.connect(2);
  const other = all.connect(2);
  const read = reader.call(`GET ${c}`);
  assert.ok(await all.isPending(read));
  assert.equal(await other.call(`SET ${all.keyOn(2, "other")} 1`), "OK");
  all.processes[1]?.clock.resume();
  assert.deepEqual(await all.until(Promise.all([commit, read])), ["OK", "1"]);
  assert.deepEqual(await other.pipeline(`GET ${b}`, "DBSIZE"), ["1", "3"]);
  await all.time.advance(60_000);
  assert.deepEqual(all.keyCounts(), [0, 1, 1]);
});

test("a prepared transaction is aborted if the commit-point shard stops before its commit", async (t) => {
  const { all, b, c, commit } = await inDoubt(t);
  await all.restart(1, "power loss");
  assert.equal(await commit, closedReply);
  assert.deepEqual(await all.until(all.connect(2).call(`MGET ${b} ${c}`)), [undefined, undefined]);
});

test("a prepared transaction finishes without its coordinator", async (t) => {
  const { all, b, c } = await inDoubt(t);
  all.kill(0);
  all.processes[1]?.clock.resume();
  assert.deepEqual(await all.until(all.connect(2).call(`MGET ${b} ${c}`)), ["1", "1"]);
});

test("a scan finds the keys of a committed transaction that a shard has yet to finish", async (t) => {
  const { all, b, c, commit } = await inDoubt(t);
  const finish = t.mock.method(PreparedTransactionStore.prototype, "finish", () => undefined);
  all.processes[1]?.clock.resume();
  assert.equal(await all.until(commit), "OK");
  finish.mock.restore();
  const scan = all.connect(0).call("SCAN 0");
  await all.settle();
  assert.equal(await all.connect(2).call(`DEL ${all.keyOn(2, "other")}`), "0");
  assert.deepEqual(await all.until(scan, 100), ["0", [b, c].sort()]);
});
