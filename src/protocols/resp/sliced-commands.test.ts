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

async function start(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 1 });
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
