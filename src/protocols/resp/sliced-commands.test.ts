import assert from "node:assert/strict";
import { test } from "node:test";
import {
  interruptions,
  numbers,
  pairs,
  SIZE,
  startLargeKeyWorld as start,
} from "../../../test/support/large-keys.ts";
import { findKeyIntegrityFaults } from "../../models/keys/check-keys.ts";
import { hiddenCollectionPrefixes } from "../../models/keys/hidden-collections.ts";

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
