import assert from "node:assert/strict";
import { test } from "node:test";
import {
  interruptions,
  numbers,
  pairs,
  SIZE,
  startLargeKeyWorld as start,
} from "../../../test/support/large-keys.ts";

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

test("HRANDFIELD draws current fields of a large hash, also in a script", async (t) => {
  const { call } = await start(t);
  await call(["HSET", "a", ...pairs]);
  for (let round = 0; round < 20; round++) {
    const drawn = (await call("HRANDFIELD a 70")) as string[];
    assert.equal(await call(["HDEL", "a", ...drawn]), "70");
  }
  const script = "return redis.call('HRANDFIELD', KEYS[1], -1, 'WITHVALUES')";
  const [name, value] = (await call(["EVAL", script, "1", "a"])) as string[];
  assert.equal(await call(`HGET a ${name}`), value);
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

test("the keys of a slot are found among many keys", async (t) => {
  const { call } = await start(t);
  await call(["MSET", ...pairs, "0{x}", "first", "z{x}", "last"]);
  const slot = await call("CLUSTER KEYSLOT x");
  const found = (await call(`CLUSTER GETKEYSINSLOT ${slot} 100`)) as string[];
  assert.deepEqual([found.at(0), found.at(-1)], ["0{x}", "z{x}"]);
  assert.equal(await call(`CLUSTER COUNTKEYSINSLOT ${slot}`), String(found.length));
});

test("a long BUCKET.INSERT or EVENT.BATCH stores nothing if its last item is invalid", async (t) => {
  const { call } = await start(t);
  const documents = numbers.map((number) => `{"n":${number}}`);
  assert.match(String(await call(["BUCKET.INSERT", "b", "DOCS", ...documents, "{"])), /^-/);
  const ids = (await call(["BUCKET.INSERT", "b", "DOCS", ...documents])) as string[];
  assert.deepEqual([ids.length, await call("BUCKET.COUNT b")], [SIZE, String(SIZE)]);
  const jobs = numbers.slice(0, 2_500).map((id) => JSON.stringify({ topic: "t", id }));
  assert.match(String(await call(["EVENT.BATCH", "a", ...jobs, "{}"])), /Children\[2499\]/);
  assert.equal(await call(["EVENT.BATCH", "a", ...jobs]), "OK");
  assert.notEqual(await call("EVENT.GET t 2499"), undefined);
  assert.equal(await call(["EVENT.ACK", ...numbers.slice(0, 2_500)]), "0");
});

test("many namespaces are listed and moved in slices", async (t) => {
  const { all, client, call } = await start(t);
  const create = numbers.map((number) => `NAMESPACE CREATE a.n${number}`);
  await all.until(client.pipeline("MULTI", ...create, "EXEC"));
  assert.equal(await call("NAMESPACE MOVE a b.c"), "OK");
  const names = numbers.map((number) => `n${number}`).toSorted();
  assert.deepEqual(await call("NAMESPACE LIST b.c"), names);
  assert.match(String(await call("NAMESPACE LIST a")), /^-/);
});
