import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { PipeClient } from "../../../../test/support/pipe-client.ts";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { testSeed } from "../../../../test/support/torture.ts";

async function last(client: PipeClient, commands: string) {
  return (await client.pipeline(...commands.split("; "))).at(-1);
}

test("databases are separate on all shards, in pipelines, MULTI and scripts", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const one = all.connect(1);
  const two = all.connect(2);
  const read = `MGET ${a} ${b} ${c}`;
  await Promise.all([last(one, `SELECT 3; SET ${c} c`), last(two, `SELECT 3; SET ${b} b`)]);
  assert.deepEqual(await one.call(read), [undefined, "b", "c"]);
  assert.equal(await last(two, `SELECT 0; SET ${a} 0; DBSIZE`), "1");
  assert.equal(await last(one, `COPY ${b} ${c} DB 4; GET ${c}`), "c");
  assert.equal(await last(one, `COPY ${c} ${b} DB 4; GET ${b}`), "b");
  const queue = `MULTI; MOVE ${a} 4; SELECT 4; ${read}; EXEC`;
  assert.deepEqual(await last(two, queue), ["1", "OK", ["0", "c", "b"]]);
  const script = "redis.call('select',4)return(redis.call('get',KEYS[1]))";
  assert.deepEqual(await one.pipeline(`EVAL ${script} 1 ${c}`, `GET ${c}`), ["b", "c"]);
  assert.match(String(await one.call("INFO keyspace")), /db3:keys=2,.*\r\ndb4:keys=3,/);
  assert.match(String(await one.call("CLIENT INFO")), / db=3 /);
  assert.equal(await last(one, "RESET; DBSIZE"), "0");
  assert.equal(String(await all.engine(0).namespace("global..db4").keys.get(c)), "b");
  assert.deepEqual([...all.engine(0).namespaceNames()], ["global", "global..db4"]);
  await last(one, `MULTI; NAMESPACE CREATE n; NAMESPACE USE n; SELECT 2; SET ${c} n; EXEC`);
  assert.equal(await last(two, `NAMESPACE USE n..db2; GET ${c}`), "n");
});

test("SWAPDB exchanges only keys, wakes waiters and touches watches", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const client = all.connect(0);
  const waiter = all.connect(1);
  const watcher = all.connect(2);
  await last(client, `SET ${a} 0 EX 5; SELECT 1; RPUSH ${b} x; HSET ${c} f v; ZSET m 1`);
  const popped = waiter.call(`BLPOP ${b} 0`);
  await watcher.call(`WATCH ${c}`);
  assert.ok(await all.isPending(popped));
  assert.deepEqual(await client.pipeline("SWAPDB 0 1", "ZGET m", "KEYS *"), ["OK", "1", [a]]);
  assert.deepEqual(await popped, [b, "x"]);
  assert.equal(await last(watcher, "MULTI; PING; EXEC"), undefined);
  await all.time.advance(5_000);
  await all.settle();
  assert.deepEqual(all.keyCounts(), [0, 0, 1]);
  await client.call(`SETRANGE ${b} 16000000 x`);
  for (const swap of ["SWAPDB 0 1", "MULTI; SWAPDB 0 1; EXEC", "BEGIN; SWAPDB 0 1; COMMIT"]) {
    assert.match((await client.raw(...swap.split("; "))).join(), /Cannot swap databases/);
    assert.equal(await watcher.call(`HGET ${c} f`), "v");
  }
});

test("the permissions, quota, move and purge of a namespace cover its databases", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b] = all.keys();
  const admin = all.connect(0);
  const ann = all.connect(1);
  const bob = all.connect(1);
  const rules = "on nopass +@all ~* resetnamespaces";
  await last(admin, `NAMESPACE CREATE team; ACL SETUSER ann ${rules} ns:team home:team`);
  await admin.call(`ACL SETUSER bob ${rules} ns:team.* ns:*5`);
  assert.equal(await last(ann, `SELECT 5; AUTH ann x; MSET ${a} ${"x".repeat(500)} ${b} 1`), "OK");
  assert.equal(await last(admin, "SELECT 5; DBSIZE"), "0");
  assert.match((await bob.raw("AUTH bob x", "NAMESPACE USE team..db5")).join(), /OK\s+,-NOPERM/);
  await all.engine(0).limits.set({ kind: "namespaces", name: "team" }, { storageBytes: 400 });
  assert.match((await ann.raw("SELECT 6", `SET ${a} 1`)).join(), /OK\s+,-.*storage/);
  assert.equal(await last(admin, "NAMESPACE MOVE team t; NAMESPACE USE t; SELECT 5; DBSIZE"), "2");
  await last(admin, "NAMESPACE REMOVE t; NAMESPACE PURGE t");
  await all.settle();
  assert.deepEqual(all.keyCounts(), [0, 0, 0]);
});

test("expiry after a restart is published to the clients of the same namespace", async (t) => {
  const all = await SimulatedShards.start(t, { count: 1 });
  const enter = "NAMESPACE USE global.team";
  const setup = `NAMESPACE CREATE global.team; SELECT 2; SET g 1 EX 50; ${enter}; SELECT 2`;
  await last(all.connect(0), `${setup}; SET t 1 EX 50`);
  await all.restart(0);
  const first = all.connect(0);
  const second = all.connect(0);
  const channel = "__keyevent@2__:expired";
  await last(first, `CONFIG SET notify-keyspace-events Ex; SUBSCRIBE ${channel}`);
  await last(second, `${enter}; SUBSCRIBE ${channel}`);
  await all.time.advance(50_000);
  await all.settle();
  assert.deepEqual(first.pushes, [["message", channel, "g"]]);
  assert.deepEqual(second.pushes, [["message", channel, "t"]]);
});

test("SELECT writes nothing, and MONITOR shows the database", async (t) => {
  const all = await SimulatedShards.start(t, { count: 1 });
  const client = all.connect(0);
  const monitor = all.connect(0);
  const { shard } = all.engine(0).shardParts;
  await monitor.call("MONITOR");
  const { written } = shard;
  assert.deepEqual(await client.pipeline("SELECT 15", "GET k"), ["OK", undefined]);
  await all.settle();
  assert.equal(shard.written, written);
  assert.match(String(monitor.pushes.at(-1)), /\[15 .*"GET"/);
});

const listKeys = Array.from({ length: 30 }, (_, n) => `k${n}`);

/** Creates lists in database 0 on one shard, and starts moving the slots to three shards. */
async function movingLists(t: TestContext) {
  const plan = { count: 3, spread: 1, delayMsMax: 2, seed: testSeed };
  const all = await SimulatedShards.start(t, plan);
  await all.until(all.connect(0).pipeline(...listKeys.map((key) => `RPUSH ${key} ${key} x`)));
  const moved = all.shards(0).spreadOver(3);
  const isMoving = (): boolean => all.shards(0).routes.map.isMoving;
  for (let ms = 0; ms < 1_000 && !isMoving(); ms++) await all.time.advance(1);
  assert.ok(isMoving());
  const assertAllIn = async (database: number): Promise<void> => {
    await all.until(moved);
    const reads = listKeys.map((key) => `LRANGE ${key} 0 -1`);
    const [, ...lists] = await all.until(all.connect(1).pipeline(`SELECT ${database}`, ...reads));
    assert.deepEqual(
      lists,
      listKeys.map((key) => [key, "x"]),
    );
    assert.equal(
      all.keyCounts().reduce((a, b) => a + b),
      listKeys.length,
    );
  };
  return { all, assertAllIn };
}

test("MOVE neither loses nor duplicates keys while slots move", async (t) => {
  const { all, assertAllIn } = await movingLists(t);
  const moves = listKeys.map((key, n) => {
    return all.connect(n % 3).pipeline(`MOVE ${key} 2`, "SELECT 2", `MOVE ${key} 1`);
  });
  for (const replies of await all.until(Promise.all(moves))) assert.equal(`${replies}`, "1,OK,1");
  await assertAllIn(1);
});

test("SWAPDB is refused until slots have moved", async (t) => {
  const { all, assertAllIn } = await movingLists(t);
  const swaps = [
    "SWAPDB 0 1",
    "MULTI; SWAPDB 0 2; EXEC",
    "BEGIN; SWAPDB 0 3; COMMIT",
    "EVAL return(redis.call('swapdb',0,4)) 0",
    "MULTI; SWAPDB 0 5; FLUSHDB; EXEC",
  ].map((swap) => all.connect(0).raw(...swap.split("; ")));
  for (const replies of await all.until(Promise.all(swaps))) {
    assert.match(replies.join(), /-(TRYAGAIN|NOT_COMMITTED) .*slots/);
  }
  await assertAllIn(0);
  assert.equal(await all.until(all.connect(2).call("SWAPDB 0 1")), "OK");
  await assertAllIn(1);
});
