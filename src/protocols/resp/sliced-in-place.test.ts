/** Tests the commands that change many elements in place, in a transaction of their own. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { interruptions, startLargeKeyWorld } from "../../../test/support/large-keys.ts";
import { respDatabase } from "../../../test/support/resp-database.ts";

/** More than a single operation handles. */
const SIZE = 17_000;
const numbers = Array.from({ length: SIZE }, (_, at) => String(at));
const ids = numbers.map((number) => `1-${number}`);
const pairs = numbers.flatMap((number) => [number, number]);
const more = numbers.map((number) => `-${number}1`);
const morePairs = more.flatMap((number) => [number, number]);
const fillStream = `for n = 0, ${SIZE - 1} do redis.call('XADD', KEYS[1], '1-' .. n, 'f', 'v') end`;
/** This tag belongs to the second of two shards. */
const key = "{a}";
const stream = [["EVAL", fillStream, "1", key], `XGROUP CREATE ${key} g 0`];
/** This many entries of 20 kB take as many steps as a long stream, but less time. */
const WIDE = 400;
const wideValue = "v".repeat(20_000);
const wideStream = [
  ...ids.slice(0, WIDE).map((id) => `XADD ${key} ${id} f ${wideValue}`),
  `XGROUP CREATE ${key} g 0`,
];
const readGroup = `XREADGROUP GROUP g c STREAMS ${key} >`;
const delivered = [...stream, readGroup];

type Command = string | string[];

async function start(t: TestContext, count = 1) {
  const world = await startLargeKeyWorld(t, count);
  const { shard, clock } = world.all.engine(0).shardParts;
  /** Resolves between two slices of a write in a transaction of its own. */
  const untilPaused = async (): Promise<void> => {
    while (shard.stats.transactions === 0) await new Promise<void>((done) => clock.soon(done));
  };
  return { ...world, untilPaused };
}

const summary = `XPENDING ${key} g`;
const members = ["SADD", key, "x", ...numbers, ...more];
const scored = ["ZADD", key, "1", "x", ...pairs, ...morePairs];
const ranks = `ZRANGE ${key} 16990 17010`;
/** Each case has the commands that prepare the key, the change, and a command that shows it. */
const changes: Record<string, readonly [readonly Command[], Command, Command]> = {
  SADD: [[["SADD", key, "x", "y", "1", ...more]], ["SADD", key, ...numbers], `SCARD ${key}`],
  SREM: [[members], ["SREM", key, ...numbers], `SCARD ${key}`],
  ZADD: [[["ZADD", key, "5", "1", ...morePairs]], ["ZADD", key, "CH", ...pairs], ranks],
  ZREM: [[scored], ["ZREM", key, ...more], ranks],
  HSET: [[`HSET ${key} 1 old`], ["HSET", key, ...pairs, "2", "again"], `HMGET ${key} 1 2`],
  HDEL: [[["HSET", key, ...pairs]], ["HDEL", key, ...numbers, "1"], `EXISTS ${key}`],
  LPUSH: [[`RPUSH ${key} a b`], ["LPUSH", key, ...numbers], `LRANGE ${key} 0 -1`],
  LTRIM: [
    [["RPUSH", key, ...numbers.flatMap((it) => [it, "x"])], "MULTI", `LREM ${key} 0 x`, "EXEC"],
    `LTRIM ${key} 9000 9002`,
    `LRANGE ${key} 0 3`,
  ],
  XREADGROUP: [stream, readGroup, summary],
  XAUTOCLAIM: [delivered, `XAUTOCLAIM ${key} g d 0 0 COUNT 16000`, summary],
  XCLAIM: [delivered, ["XCLAIM", key, "g", "d", "0", ...ids.slice(5), "JUSTID"], summary],
  XACK: [delivered, ["XACK", key, "g", ...ids.slice(5)], summary],
  XDEL: [stream, ["XDEL", key, ...ids.slice(150).toReversed(), "1-0"], `XINFO STREAM ${key}`],
  "XGROUP DELCONSUMER": [delivered, `XGROUP DELCONSUMER ${key} g c`, summary],
};

for (const [name, [prepare, change, read]] of Object.entries(changes)) {
  test(`a large ${name} pauses, appears at once, and has the same result as in EXEC`, async (t) => {
    const { all, client, other, call, untilPaused, assertClean } = await start(t);
    await all.until(client.pipeline(...prepare, `COPY ${key} ${key} DB 1`));
    const before = await call(read);
    const pending = client.call(change);
    assert.deepEqual(await all.until(untilPaused().then(() => other.call(read))), before);
    const sliced = [await all.until(pending), await call(read)];
    const whole = await all.until(other.pipeline("SELECT 1", "MULTI", change, read, "EXEC"));
    assert.deepEqual(sliced, whole.at(-1));
    assert.notDeepEqual(sliced[1], before);
    assertClean();
  });
}

test("XADD trims many blocks in slices", async (t) => {
  const { call, assertClean } = await start(t);
  await call("CONFIG SET stream-node-max-entries 1");
  await call(["EVAL", fillStream, "1", key]);
  assert.equal(await call(`XADD ${key} MAXLEN 2 2-0 f v`), "2-0");
  const left = [ids.at(-1), "2-0"].map((id) => [id, ["f", "v"]]);
  assert.deepEqual(await call(`XRANGE ${key} - +`), left);
  assertClean();
});

test("a woken XREADGROUP takes its entries before the next waiter of its group", async (t) => {
  const { all, client, other, call, assertClean } = await start(t);
  await all.until(client.pipeline(...wideStream, "XGROUP CREATE to g 0 MKSTREAM"));
  const first = client.call(`XREADGROUP GROUP g c BLOCK 0 COUNT ${WIDE - 1} STREAMS to >`);
  await all.time.advance(10);
  const second = other.call("XREADGROUP GROUP g d BLOCK 0 STREAMS to >");
  await all.time.advance(10);
  await call(`RENAME ${key} to`);
  const entries = ids.slice(0, WIDE).map((id) => [id, ["f", wideValue]]);
  assert.deepEqual(await all.until(first), [["to", entries.slice(0, -1)]]);
  assert.deepEqual(await all.until(second), [["to", entries.slice(-1)]]);
  assertClean();
});

/** With shards, SORT with a pattern and SWAPDB run under locks instead. */
async function startUnsharded(t: TestContext) {
  const database = await respDatabase();
  t.after(() => database.close());
  const { shard, clock } = database.engine.shardParts;
  const client = database.pipe();
  await client.call(["RPUSH", "list", ...numbers]);
  return {
    database,
    client,
    /** Runs a command, and `meanwhile` between two of its slices. */
    callAround: async (command: string, meanwhile: string) => {
      const other = database.pipe();
      const pending = client.call(command);
      while (shard.stats.transactions === 0) await new Promise<void>((done) => clock.soon(done));
      await other.call(meanwhile);
      return pending;
    },
  };
}

test("SORT with STORE starts again if a key of its pattern changes", async (t) => {
  const { client, callAround } = await startUnsharded(t);
  const change = `MSET w0 new w${SIZE - 1} new`;
  assert.equal(await callAround("SORT list BY nosort GET w* STORE to", change), String(SIZE));
  assert.deepEqual(await client.pipeline("LINDEX to 0", "LINDEX to -1"), ["new", "new"]);
});

test("a sliced SWAPDB loses no write, and wakes blocked clients", async (t) => {
  const { database, client, callAround } = await startUnsharded(t);
  const popped = database.pipe().pipeline("SELECT 1", "BLPOP list 0");
  await client.call("SET timed 1 EX 100");
  assert.equal(await callAround("SWAPDB 0 1", "SET late 1"), "OK");
  assert.deepEqual(await popped, ["OK", ["list", "0"]]);
  const replies = client.pipeline("DBSIZE", "SELECT 1", "DBSIZE", "LLEN list", "PERSIST timed");
  assert.deepEqual(await replies, ["0", "OK", "3", String(SIZE - 1), "1"]);
});

for (const [name, interrupt] of Object.entries(interruptions)) {
  test(`a large XREADGROUP that meets ${name} is all or nothing, as its reply says`, async (t) => {
    const world = await start(t, 2);
    const { all, client, call, untilPaused, assertClean } = world;
    await all.until(client.pipeline(...wideStream));
    const pending = client.call(readGroup).catch(() => "lost");
    await all.until(untilPaused().then(() => interrupt(world)));
    const reply = await all.until(pending);
    all.storages[0]?.disk.setCapacity(Number.MAX_SAFE_INTEGER);
    await all.time.advance(5_000);
    const [count] = (await call(summary)) as string[];
    if (reply === "lost") assert.ok(count === "0" || count === String(WIDE), count);
    else assert.equal(count, Array.isArray(reply) ? String(WIDE) : "0");
    assertClean();
  });
}
