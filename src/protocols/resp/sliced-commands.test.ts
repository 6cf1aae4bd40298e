import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { findKeyIntegrityFaults } from "../../models/keys/check-keys.ts";
import { hiddenCollectionPrefixes } from "../../models/keys/hidden-collections.ts";

/** More than one slice handles. */
const SIZE = 10_000;
const numbers = Array.from({ length: SIZE }, (_, at) => String(at));
const pairs = numbers.flatMap((number) => [number, `m${number}`]);

async function start(t: TestContext, count = 1) {
  const all = await SimulatedShards.start(t, { count, spread: 1 });
  const tip = () => all.engine(0).shardParts.shard.tip;
  const client = all.connect(0);
  return {
    all,
    client,
    other: all.connect(0),
    call: (command: string | string[]) => all.until(all.connect(0).call(command)),
    /** Resolves between two slices of a write that has stored a part of its result. */
    untilHidden: async () => {
      const { clock } = all.engine(0).shardParts;
      while (hiddenCollectionPrefixes(tip()).length === 0)
        await new Promise<void>((resolve) => clock.soon(resolve));
    },
    assertClean: () => {
      assert.deepEqual(hiddenCollectionPrefixes(tip()), []);
      assert.deepEqual([...findKeyIntegrityFaults(tip())], []);
    },
  };
}

test("a sliced write appears at once, and writers of its keys wait for it", async (t) => {
  const { all, client, other, call, untilHidden, assertClean } = await start(t);
  await call(["ZADD", "a", ...pairs]);
  await call("SET to old");
  const stored = client.call("ZUNIONSTORE to 1 a");
  const replies = untilHidden().then(() => other.pipeline("GET to", "ZADD a -1 late", "ZCARD to"));
  assert.deepEqual(await all.until(replies), ["old", "1", String(SIZE)]);
  assert.equal(await stored, String(SIZE));
  assert.equal(await call("ZRANK to m7777"), "7777");
  assertClean();
});

test("a sliced write starts again if its keys change", async (t) => {
  const { all, client, other, call, untilHidden, assertClean } = await start(t);
  await call(["SADD", "a", ...numbers]);
  const stored = client.call("SUNIONSTORE to a");
  await all.until(untilHidden().then(() => other.call("FLUSHDB")));
  assert.equal(await all.until(stored), "0");
  assertClean();
});

test("the rows of a sliced write are removed after a kill", async (t) => {
  const { all, client, call, untilHidden, assertClean } = await start(t);
  await call(["ZADD", "a", ...pairs]);
  client.call("ZUNIONSTORE to 1 a").catch(() => {});
  const { shard } = all.engine(0).shardParts;
  const killed = untilHidden().then(async () => {
    await shard.tipDurable();
    all.kill(0);
  });
  await all.until(killed);
  await all.restart(0);
  assert.equal(hiddenCollectionPrefixes(all.engine(0).shardParts.shard.tip).length, 1);
  await all.time.advance(1000);
  assert.equal(await call("EXISTS to"), "0");
  assertClean();
});

type World = Awaited<ReturnType<typeof start>>;

const interruptions: Record<string, (world: World) => unknown> = {
  "a disconnect": ({ client }) => client.close(),
  "a failed write to the log": ({ all }) => all.storages[0]?.disk.failNext("write", "EIO"),
  "a full disk": ({ all }) => all.storages[0]?.disk.setCapacity(0),
  "a quota": ({ all }) =>
    all.engine(0).limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 1 }),
  "a move of its slots": ({ all }) => all.shards(0).spreadOver(2),
};

for (const [name, interrupt] of Object.entries(interruptions)) {
  test(`a sliced write that meets ${name} is all or nothing, as its reply says`, async (t) => {
    const world = await start(t, 2);
    const { all, client, call, untilHidden, assertClean } = world;
    // This tag belongs to the second of two shards.
    const [from, to] = ["{a}from", "{a}to"];
    await call(["HSET", from, ...pairs]);
    await call(`HSET ${to} old 1`);
    const pending = client.call(`RENAME ${from} ${to}`);
    await all.until(untilHidden().then(() => interrupt(world)));
    const reply = await all.until(pending);
    all.storages[0]?.disk.setCapacity(Number.MAX_SAFE_INTEGER);
    await all.time.advance(5000);
    const sizes = [await call(`HLEN ${from}`), await call(`HLEN ${to}`)];
    assert.deepEqual(sizes, reply === "OK" ? ["0", String(SIZE)] : [String(SIZE), "1"]);
    assertClean();
  });
}

test("a large hash that was renamed, copied or moved is still a hash", async (t) => {
  const { all, client, call, assertClean } = await start(t);
  await call(["HSET", "a", ...pairs]);
  await call("HSET b old 1");
  assert.equal(await call("RENAME a b"), "OK");
  await client.call("WATCH b");
  assert.equal(await call("HSET b 1 new"), "0");
  assert.equal((await all.until(client.pipeline("MULTI", "PING", "EXEC"))).at(-1), undefined);
  const commands = ["HDEL b 2", "HINCRBY b n 2", "COPY b c", "RENAME c d", "MOVE d 1", "SELECT 1"];
  await all.until(client.pipeline(...commands, "BEGIN", "HSET d x y", "COMMIT"));
  const replies = await all.until(client.pipeline("TYPE d", "HLEN d", "HMGET d 1 2 n x old"));
  assert.deepEqual(replies, ["hash", String(SIZE + 1), ["new", undefined, "2", "y", undefined]]);
  assertClean();
});

test("large ranges of a sorted set are removed in place or by copying", async (t) => {
  const { call, assertClean } = await start(t);
  await call(["ZADD", "a", ...pairs]);
  await call("EXPIRE a 1000");
  assert.equal(await call("ZREMRANGEBYSCORE a 10 (1510"), "1500");
  assertClean();
  assert.equal(await call("ZREMRANGEBYRANK a 20 3019"), "3000");
  assert.deepEqual(await call("ZRANGE a 19 20"), ["m1519", "m4520"]);
  assert.notEqual(await call("TTL a"), "-1");
  assertClean();
});

test("a sliced read returns the state in which it began", async (t) => {
  const { all, client, other, call } = await start(t);
  await call(["ZADD", "a", ...pairs]);
  const read = client.call("ZREVRANGE a 0 -1");
  await all.until(other.call("ZREM a m0"));
  assert.deepEqual(await all.until(read), numbers.map((number) => `m${number}`).toReversed());
});

test("a hash that is stored under an id keeps its fields when its slot moves", async (t) => {
  const { all, call } = await start(t, 2);
  await call(["HSET", "{a}from", ...pairs]);
  await call("RENAME {a}from {a}to");
  await all.spreadOver(2);
  assert.deepEqual(all.keyCounts(), [0, 1]);
  // A key with the tag "b" stays on the first shard.
  assert.equal(await call("RENAME {a}to {b}to"), "OK");
  await call("HSET {b}to 2 new");
  assert.deepEqual(await call("HMGET {b}to 1 2"), ["m1", "new"]);
  assert.equal(await call("HLEN {b}to"), String(SIZE));
  for (const shard of [0, 1])
    assert.deepEqual([...findKeyIntegrityFaults(all.engine(shard).shardParts.shard.tip)], []);
});

test("a long list is searched, thinned out and popped in slices", async (t) => {
  const { all, client, other, call, untilHidden, assertClean } = await start(t);
  const values = numbers.flatMap((number) => [number, "x"]);
  await call(["RPUSH", "a", ...values]);
  await call("EXPIRE a 1000");
  assert.equal(await call("LPOS a 9999"), "19998");
  assert.equal(await call("LINSERT a AFTER 9999 end"), "20001");
  const removed = client.call("LREM a -9999 x");
  const replies = untilHidden().then(() => other.pipeline("LLEN a", "RPUSH a late"));
  assert.deepEqual(await all.until(replies), ["20001", "10003"]);
  assert.equal(await removed, "9999");
  assert.notEqual(await call("TTL a"), "-1");
  assert.deepEqual(await call("RPOP a 10000"), ["late", "end", ...numbers.slice(2).toReversed()]);
  assert.deepEqual(await call("LMPOP 2 none a LEFT COUNT 5"), ["a", ["0", "x", "1"]]);
  assertClean();
});

test("many members of a sorted set are drawn and popped in slices", async (t) => {
  const { call, assertClean } = await start(t);
  await call(["ZADD", "a", ...pairs]);
  assert.equal(new Set((await call("ZRANDMEMBER a 9000")) as string[]).size, 9000);
  const popped = numbers.slice(0, 9000).flatMap((number) => [`m${number}`, number]);
  assert.deepEqual(await call("ZPOPMIN a 9000"), popped);
  assert.deepEqual(await call("ZMPOP 2 none a MAX"), ["a", [["m9999", "9999"]]]);
  assert.equal(await call("ZCARD a"), "999");
  assertClean();
});

test("BITOP and LCS give the same results when they take several steps", async (t) => {
  const { call } = await start(t);
  await call("SETBIT a 20000000 1");
  await call("SETBIT a 600000 1");
  await call("SETBIT b 600000 1");
  const counts = { "AND to a b": 1, "OR to b a": 2, "XOR to a b": 1, "NOT to b": 600_007 };
  for (const [operation, count] of Object.entries(counts)) {
    await call(`BITOP ${operation}`);
    assert.equal(await call("BITCOUNT to"), String(count), operation);
  }
  await call(["MSET", "a", "ab".repeat(800), "b", "ac".repeat(900)]);
  assert.equal(await call("LCS a b"), "a".repeat(800));
});

const half = SIZE / 2;
const twice = numbers.map((_, at) => String(at % 7000));
const scored = twice.flatMap((member, at) => [String((at * 7) % 100), member]);
/** Each case has a command that prepares the key, one with many items, and one that reads the key. */
const bulkChanges: Record<string, readonly [string[], string[], string]> = {
  SADD: [["SADD", "1", "old"], ["SADD", ...twice], "SMEMBERS"],
  ZADD: [["ZADD", "50", "1", "inf", "old"], ["ZADD", "CH", ...scored], "ZRANGE 0 -1 WITHSCORES"],
  "ZADD GT": [["ZADD", "50", "1"], ["ZADD", "GT", "CH", ...scored], "ZRANGE 0 -1 WITHSCORES"],
  "ZADD XX": [["ZADD", "50", "1"], ["ZADD", "XX", "CH", ...scored], "ZRANGE 0 -1 WITHSCORES"],
  "ZADD with a bad score": [["ZADD", "50", "1"], ["ZADD", ...scored, "x", "y"], "ZCARD"],
  SREM: [["SADD", ...numbers], ["SREM", "none", ...twice], "SMEMBERS"],
  "SREM of a whole set": [["SADD", ...twice], ["SREM", ...numbers], "EXISTS"],
  "SREM from a small set": [["SADD", "1", "old"], ["SREM", ...numbers], "SMEMBERS"],
  ZREM: [["ZADD", ...scored], ["ZREM", ...numbers.slice(2000)], "ZRANGE 0 -1 WITHSCORES"],
  LPUSH: [["RPUSH", "a", "b"], ["LPUSH", ...numbers], "LRANGE 0 -1"],
  RPUSH: [["RPUSH", "a", "b"], ["RPUSH", ...numbers], "LRANGE 0 -1"],
  RPUSHX: [["DEL"], ["RPUSHX", ...numbers.slice(half)], "EXISTS"],
  "RPUSH to a set": [["SADD", "a"], ["RPUSH", ...numbers.slice(half)], "SCARD"],
  HSET: [["DEL"], ["HSET", ...pairs, ...scored.toReversed()], "HGETALL"],
};

for (const [name, [prepare, change, read]] of Object.entries(bulkChanges)) {
  test(`${name}: many items have the same result in slices as in EXEC`, async (t) => {
    const { all, client, call, assertClean } = await start(t);
    const on = (key: string, [command = "", ...args]: string[]) => [command, key, ...args];
    for (const key of ["a", "b"]) {
      await call(on(key, prepare));
      await call(`PEXPIREAT ${key} 9999999999999`);
    }
    await all.until(client.call("MULTI"));
    await all.until(client.call(on("a", change)));
    assert.deepEqual([await call(on("b", change))], await all.until(client.call("EXEC")));
    for (const words of [read.split(" "), ["PEXPIRETIME"]])
      assert.deepEqual(await call(on("b", words)), await call(on("a", words)));
    assertClean();
  });
}

for (const [name, interrupt] of Object.entries(interruptions)) {
  test(`ZADD of many members that meets ${name} is all or nothing`, async (t) => {
    const world = await start(t, 2);
    const { all, client, call, untilHidden, assertClean } = world;
    await call("ZADD {a} 1 old");
    const pending = client.call(["ZADD", "{a}", ...pairs]);
    await all.until(untilHidden().then(() => interrupt(world)));
    const reply = await all.until(pending);
    all.storages[0]?.disk.setCapacity(Number.MAX_SAFE_INTEGER);
    await all.time.advance(5000);
    assert.equal(await call("ZCARD {a}"), String(reply === String(SIZE) ? SIZE + 1 : 1));
    assertClean();
  });
}

test("a sliced read in BEGIN conflicts with a write to any row that it has read", async (t) => {
  const { all, client, other, call } = await start(t);
  await call(["HSET", "a", ...pairs]);
  for (const field of ["0", "9999"]) {
    await all.until(client.pipeline("BEGIN", "HSET a 5 own"));
    const order: string[] = [];
    const read = client.call("HVALS a").finally(() => order.push("read"));
    await all.until(other.call("PING").then(() => order.push("ping")));
    await all.until(other.call(`HSET a ${field} new`));
    const values = (await all.until(read)) as string[];
    assert.deepEqual(order, ["ping", "read"]);
    assert.ok(values.length === SIZE && values.includes("own") && values.includes(`m${field}`));
    assert.match(String(await all.until(client.call("COMMIT"))), /conflict|not committed/i);
  }
});

test("a long read in an EXEC over several shards does not see its later writes", async (t) => {
  const { all, client, call } = await start(t, 2);
  await all.spreadOver(2);
  for (const key of ["a", "b"]) await call(["RPUSH", key, ...numbers]);
  const commands = ["LRANGE a 0 -1", "LRANGE b 0 -1", "LSET a -1 x", "LSET b -1 x"];
  const replies = await all.until(client.pipeline("MULTI", ...commands, "EXEC"));
  assert.deepEqual(replies.at(-1), [numbers, numbers, "OK", "OK"]);
});

test("KEYS merges the long lists of several shards", async (t) => {
  const { all, call } = await start(t, 2);
  await all.spreadOver(2);
  const names = numbers.flatMap((number) => [number, `{b}${number}`, `{b}-${number}`]);
  await call(["MSET", ...names.flatMap((name) => [name, "1"])]);
  assert.deepEqual(await call("KEYS *"), names.toSorted());
});
