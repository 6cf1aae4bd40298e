/** Tests that short commands pause when they are the first to scan many deleted rows. */
import assert from "node:assert/strict";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { DeletedRowMeter, MANY_DELETED } from "../../../test/support/deleted-rows.ts";
import { respDatabase } from "../../../test/support/resp-database.ts";
import { CallGate } from "../../engine/common/call-gate.ts";
import { globalNamespace } from "../../engine/common/session-namespace.ts";
import { sortedPopCall } from "../../engine/keys/stepped-key-calls.ts";
import { callKeyOnShard } from "../../engine/sessions/sliced-calls.ts";
import { bucketDefinitionKey } from "../../models/documents/rows.ts";
import { scheduleKey } from "../../models/events/topics/rows.ts";
import { childNamespaceKey, ROOT_PARENT_ID } from "../../models/namespaces/rows.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { TIME_SLICE_MS } from "../../ports/scheduler.ts";

const FIRST = 100_000;
const KEPT = 100;
/** The kept names lie between two runs of deleted ones. */
const names = Array.from({ length: 2 * MANY_DELETED + KEPT }, (_, at) => String(FIRST + at));
const kept = names.slice(MANY_DELETED, MANY_DELETED + KEPT);
const removed = names.toSpliced(MANY_DELETED, KEPT);
const [lowest, second] = kept as [string, string];
const [nextToHighest, highest] = kept.slice(-2) as [string, string];
const twice = (some: readonly string[]) => some.flatMap((name) => [name, name]);

async function start(t: TestContext) {
  const meter = new DeletedRowMeter(t);
  const clock = new RealClock();
  const database = await respDatabase(clock);
  t.after(() => database.close());
  const client = database.pipe();
  const monotonic = clock.monotonic.bind(clock);
  let skippedMs = 0;
  let isSlow = false;
  // While a call is measured, each step seems to use a whole slice.
  clock.monotonic = () => monotonic() + (isSlow ? (skippedMs += TIME_SLICE_MS) : skippedMs);
  const slowly = <T>(call: () => Promise<T>): Promise<T> => {
    isSlow = true;
    return call().finally(() => (isSlow = false));
  };
  const pauses = <T>(name: string, call: () => Promise<T>): Promise<T> =>
    slowly(() => meter.assertPauses(name, call));
  return {
    client,
    keys: database.engine.namespace("global", new CallGate(clock)).keys,
    port: database.port,
    engine: database.engine,
    slowly,
    pauses,
    call: (command: string) => pauses(command, () => client.call(command)),
    /** Sends short requests, because a long one would copy the remaining elements. */
    inParts: async (command: string, items: readonly string[]) => {
      for (let at = 0; at < items.length; at += 200)
        await client.call(`${command} ${items.slice(at, at + 200).join(" ")}`);
    },
  };
}

async function startWithSortedSet(t: TestContext) {
  const world = await start(t);
  await world.inParts("ZADD k", twice(names));
  await world.inParts("ZREM k", removed);
  return world;
}

test("ranks, counts, scans and pops of a sorted set pause among deleted members", async (t) => {
  const { call } = await startWithSortedSet(t);
  const replies = {
    [`ZRANK k ${lowest} WITHSCORE`]: ["0", lowest],
    [`ZREVRANK k ${lowest}`]: String(KEPT - 1),
    [`ZCOUNT k (${lowest} +inf`]: String(KEPT - 1),
    "ZSCAN k 0": ["0", twice(kept)],
    "ZPOPMIN k": [lowest, lowest],
    "ZPOPMAX k": [highest, highest],
    "BZPOPMIN missing k 0": ["k", second, second],
    "BZPOPMAX k 0": ["k", nextToHighest, nextToHighest],
  };
  for (const [command, reply] of Object.entries(replies))
    assert.deepEqual(await call(command), reply, command);
  assert.ok(kept.includes(String(await call("ZRANDMEMBER k"))));
  assert.ok(Number(await call("MEMORY USAGE k")) > 0);
});

test("a client that ends its input during a paused BZPOPMIN gets all its replies", async (t) => {
  const { port, slowly } = await startWithSortedSet(t);
  const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
  const replies = await slowly(() => text(socket.end("BZPOPMIN k 0\r\nSET after 1\r\n")));
  assert.equal(replies, `*3\r\n$1\r\nk\r\n${`$6\r\n${lowest}\r\n`.repeat(2)}+OK\r\n`);
});

test("clients that pop among deleted members get different ones", async (t) => {
  const { client, keys, slowly } = await startWithSortedSet(t);
  const pop = async () => String((await keys.sorted.popMin("k"))?.member);
  const popOverResp = async () => ((await client.call("BZPOPMIN k 0")) as string[])[1];
  const popped = await slowly(() => Promise.all([pop(), popOverResp(), pop()]));
  assert.deepEqual(popped.sort(), kept.slice(0, 3));
});

test("the library's ranks, counts and pops pause among deleted members", async (t) => {
  const { keys, pauses } = await startWithSortedSet(t);
  const { sorted } = keys;
  assert.equal(await pauses("rank", () => sorted.rank("k", lowest, { reverse: true })), KEPT - 1);
  assert.equal(await pauses("count", () => sorted.count("k", { gt: Number(lowest) })), KEPT - 1);
  assert.equal((await pauses("popMin", () => sorted.popMin("k")))?.score, Number(lowest));
  assert.equal((await pauses("popMax", () => sorted.popMax("k")))?.score, Number(highest));
  assert.equal((await pauses("take", () => sorted.take("k")))?.score, Number(second));
  await keys.set("text", "1");
  const calls = [sorted.rank("text", "a"), sorted.count("text", {}), sorted.popMin("text")];
  await Promise.all(calls.map((call) => assert.rejects(call, { code: "INVALID_ARGUMENT" })));
});

test("a pop for another shard's client does not pause, because later calls would overtake it", async (t) => {
  const { engine, slowly } = await startWithSortedSet(t);
  const [popped] = await slowly(async () => [
    callKeyOnShard(engine.openSession(), sortedPopCall("k", "min")),
  ]);
  assert.deepEqual(popped, { member: Buffer.from(lowest), score: Number(lowest) });
});

test("SSCAN of a small set pauses among deleted members", async (t) => {
  const { call, inParts } = await start(t);
  await inParts("SADD k", names);
  await inParts("SREM k", removed);
  assert.deepEqual(await call("SSCAN k 0"), ["0", kept]);
});

test("commands that read a small hash pause among deleted fields", async (t) => {
  const { client, call, inParts } = await start(t);
  await inParts("HSET k", twice(names));
  await inParts("HDEL k", removed);
  assert.deepEqual(await call("HSCAN k 0"), ["0", twice(kept)]);
  assert.equal(await call("OBJECT ENCODING k"), "listpack");
  assert.ok(await call("DUMP k"));
  assert.equal(await client.call("RENAME k to"), "OK");
  assert.deepEqual(await client.call("HGETALL to"), twice(kept));
});

test("XSETID pauses among deleted entries", async (t) => {
  const { client, call, inParts } = await start(t);
  await client.pipeline(...names.map((id) => `XADD k ${id} f v`));
  await inParts("XDEL k", removed);
  assert.match(String(await call(`XSETID k ${nextToHighest}`)), /smaller than the target/);
  assert.equal(await call(`XSETID k ${highest}`), "OK");
});

test("reads of an ordered map pause among deleted keys", async (t) => {
  const { client, engine, call, pauses } = await start(t);
  const zmap = engine.zmap();
  await client.pipeline(...names.map((name) => `ZSET ${name} ${"v".repeat(100)}`));
  await client.pipeline(...removed.map((name) => `ZDEL ${name}`));
  const keysOf = (reply: unknown) => (reply as string[][]).map(([key]) => key);
  assert.deepEqual(keysOf(await call("ZGETRANGE * * LIMIT 1000")), kept);
  const fromLast = "ZGETRANGE 9 * BEGIN_KEY_SELECTOR last_less_than LIMIT 1";
  assert.deepEqual(keysOf(await call(fromLast)), [highest]);
  assert.equal(await call("ZGETKEY 0"), lowest);
  assert.equal(await call("ZGETRANGESIZE * *"), "8192");
  assert.equal(String(await pauses("key", () => zmap.key("9", "last_less_than"))), highest);
  const [last] = await pauses("range", () => zmap.range({ reverse: true, limit: 1 }));
  assert.equal(String(last?.key), highest);
});

test("XINFO pauses among deleted consumers", async (t) => {
  const { client, call } = await start(t);
  await client.call("XGROUP CREATE k g 0 MKSTREAM");
  for (const word of ["CREATECONSUMER", "DELCONSUMER"])
    await client.pipeline(
      ...names.slice(0, MANY_DELETED).map((name) => `XGROUP ${word} k g ${name}`),
    );
  assert.deepEqual(await call("XINFO CONSUMERS k g"), []);
});

test("lists of buckets, namespaces and schedules pause among deleted ones", async (t) => {
  const { client, engine, call, pauses } = await start(t);
  await client.pipeline("NAMESPACE CREATE n", "BUCKET.CREATE b");
  await engine.events.schedule({ topic: "t", name: "s", cron: "0 0 1 1 *", payload: "x" });
  await engine.shardParts.shard.execute((tx) => {
    for (const name of removed) {
      tx.delete(bucketDefinitionKey(globalNamespace.id, name));
      tx.delete(childNamespaceKey(ROOT_PARENT_ID, name));
      tx.delete(scheduleKey(1, name));
    }
  });
  assert.deepEqual(await call("BUCKET.LIST"), ["b"]);
  assert.deepEqual(await call("NAMESPACE LIST"), ["global", "n"]);
  const { context } = engine.openSession();
  const withBuckets = pauses("databases", async () => engine.documents.listNamespaces(context));
  assert.deepEqual(await withBuckets, ["global"]);
  const schedules = await pauses("schedules", () => engine.events.listSchedules());
  assert.deepEqual(
    schedules.map(({ name }) => name),
    ["s"],
  );
});
