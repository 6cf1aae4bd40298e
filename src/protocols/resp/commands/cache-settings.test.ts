import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import { until } from "../../../../test/support/until.ts";

const oom = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";
const kb = "x".repeat(1_000);

async function setUp(t: TestContext) {
  const database = await respDatabase();
  t.after(() => database.close());
  return { database, client: database.pipe() };
}

test("CONFIG SET maxmemory applies to the connection's database, all or nothing", async (t) => {
  const { database, client } = await setUp(t);
  const shown = async () => String(await client.call("CONFIG GET maxmemory*"));
  await client.pipeline(
    "SELECT 1",
    "CONFIG SET maxmemory 2MB",
    "CONFIG SET maxmemory-policy Allkeys-LRU maxmemory-samples 10",
  );
  const rejected = [
    ["CONFIG SET maxmemory -1", /'maxmemory'\) - argument must be a memory value/],
    [
      "CONFIG SET maxmemory 1 maxmemory-policy lfu",
      /'maxmemory-policy'\) - argument\(s\) must be one/,
    ],
    ["CONFIG SET maxmemory-samples 0", /between 1 and 2147483647 inclusive/],
    ["CONFIG SET maxmemory 1 slowlog-max-len x", /'slowlog-max-len'/],
    ["CONFIG SET maxmemory 1 requirepass x", /together with maxmemory/],
  ] as const;
  for (const [command, error] of rejected) assert.match(String(await client.call(command)), error);
  const queued = await client.pipeline("MULTI", "CONFIG SET maxmemory 1", "EXEC");
  assert.match(String(queued), /transaction/);
  assert.equal(
    await shown(),
    "maxmemory,2097152,maxmemory-policy,allkeys-lru,maxmemory-samples,10",
  );
  const info =
    /dataset:0\r\nmaxmemory:2097152\r\nmaxmemory_human:2.00M\r\nmaxmemory_policy:allkeys-lru/;
  assert.match(String(await client.call("INFO memory")), info);
  assert.equal((await database.engine.namespaces.getCache("global..db1")).maxBytes, 2_097_152);
  await client.call("SELECT 0");
  assert.equal(await shown(), "maxmemory,0,maxmemory-policy,noeviction,maxmemory-samples,10");
});

test("only an administrator of the namespace can make it a cache", async (t) => {
  const { client } = await setUp(t);
  await client.pipeline(
    "NAMESPACE CREATE team",
    "ACL SETUSER ann on >pw +@all ~* resetnamespaces ns:team",
  );
  assert.equal(await client.call("AUTH ann pw"), "OK");
  assert.match(String(await client.call("CONFIG SET maxmemory 1")), /^-NOPERM/);
  assert.deepEqual(await client.pipeline("NAMESPACE USE team", "CONFIG SET maxmemory 1"), [
    "OK",
    "OK",
  ]);
});

test("an eviction is notified, counted, invalidates caches and fails EXEC", async (t) => {
  const { database, client } = await setUp(t);
  const [subscriber, tracker] = [await database.connect(), await database.connect()];
  await client.pipeline("CONFIG SET notify-keyspace-events Ee", ["SET", "k", kb], "WATCH k");
  subscriber.ask("SUBSCRIBE __keyevent@0__:evicted");
  await subscriber.match(/:1\r\n$/);
  for (const command of ["HELLO 3", "CLIENT TRACKING ON", "STRLEN k"]) tracker.ask(command);
  await tracker.match(/:1000\r\n$/);
  await client.call("CONFIG SET maxmemory 500 maxmemory-policy allkeys-lru");
  await subscriber.match(/evicted\r\n\$1\r\nk\r\n$/);
  await tracker.match(/invalidate\r\n\*1\r\n\$1\r\nk\r\n$/);
  assert.equal((await client.raw("MULTI", "SET other 1", "EXEC")).at(-1), "*-1\r\n");
  assert.match(String(await client.call("INFO stats")), /evicted_keys:1\r\n/);
});

test("a script keeps its keys until it ends, and fails whole in a full cache", async (t) => {
  const { client } = await setUp(t);
  const script =
    "for _, k in ipairs(KEYS) do redis.call('SET', k, ARGV[1]) end return redis.call('EXISTS', unpack(KEYS))";
  const run = ["EVAL", script, "3", "{a}1", "{a}2", "{a}3", kb];
  await client.call("CONFIG SET maxmemory 1500 maxmemory-policy allkeys-lru");
  assert.equal(Number(await client.call(run)), 3);
  await until(async () => Number(await client.call("DBSIZE")) === 1);
  await client.call("CONFIG SET maxmemory 500 maxmemory-policy volatile-lru");
  assert.deepEqual(await client.raw(run, "SET {a}4 1", "DBSIZE"), [oom, oom, ":1\r\n"]);
});

test("a cache that has room for no key is full even when it is empty", async (t) => {
  const { client } = await setUp(t);
  await client.call("CONFIG SET maxmemory 1");
  const script = ["EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "k"];
  assert.deepEqual(await client.raw("SET k 1", script, "DBSIZE"), [oom, oom, ":0\r\n"]);
  await client.call("CONFIG SET maxmemory 13");
  assert.equal(await client.call(["SET", "", ""]), "OK");
  assert.match(String(await client.call("INFO memory")), /dataset:13\r\n/);
});

for (const flush of ["FLUSHDB", "FLUSHALL"]) {
  test(`${flush} makes room in a full cache and in a storage quota`, async (t) => {
    const { database, client } = await setUp(t);
    const pairs = Array.from({ length: 1_500 }, (_, n) => [`{a}${n}`, "1"]).flat();
    await database.engine.limits.set(
      { kind: "namespaces", name: "global" },
      { storageBytes: 32_000 },
    );
    await client.call("CONFIG SET maxmemory 20000");
    assert.equal(await client.call(["MSET", ...pairs]), "OK");
    assert.deepEqual(await client.raw("SET {a}k 1"), [oom]);
    assert.deepEqual(await client.pipeline(flush, ["SET", "{a}k", kb.repeat(10)]), ["OK", "OK"]);
  });
}

test("a sliced write makes room for itself, or fails without a trace", async (t) => {
  const { database, client } = await setUp(t);
  const members = Array.from({ length: 25_000 }, (_, n) => `member:${n}`);
  const { namespaces } = database.engine;
  const fits = () => until(async () => (await namespaces.getCache("global")).usedBytes <= 1e6);
  await client.call("CONFIG SET maxmemory 1m maxmemory-policy allkeys-lru");
  await client.pipeline(...Array.from({ length: 90 }, (_, n) => ["SET", `{a}${n}`, kb.repeat(10)]));
  assert.equal(Number(await client.call(["SADD", "{a}large", ...members])), members.length);
  await fits();
  assert.equal(Number(await client.call("SCARD {a}large")), members.length);
  await client.call("CONFIG SET maxmemory 500k maxmemory-policy noeviction");
  assert.deepEqual(await client.raw("COPY {a}large {a}copy", "EXISTS {a}copy"), [oom, ":0\r\n"]);
});
