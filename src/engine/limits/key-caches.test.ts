import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { clusterCapabilities } from "../../base/capabilities.ts";
import { openLimitsTestEngine } from "../../../test/support/limited-engine.ts";
import { ReplicaNode } from "../../../test/support/replica-node.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { SimulatedNode } from "../../../test/support/simulated-node.ts";
import { until } from "../../../test/support/until.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { MemoryLog } from "../../log/memory/memory-log.ts";
import { openReplica } from "../../shard/replica.ts";
import { openMemoryTree } from "../../store/memory/memory-tree.ts";
import type { Engine } from "../engine.ts";
import type { KeySetOptions } from "../keys/keys-api.ts";
import type { CachePolicy } from "../keys/namespaces-api.ts";

const refused = { code: "LIMIT_EXCEEDED" };
/** With a name of four bytes, a key takes 1,000 bytes. */
const value = "x".repeat(983);
const names = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, n) => prefix + String(n).padStart(3, "0"));

function cacheIn(engine: Engine) {
  const { keys } = engine.namespace("cache");
  const status = () => engine.namespaces.getCache("cache");
  return {
    keys,
    status,
    fill: (all: readonly string[], options?: KeySetOptions) =>
      Promise.all(all.map((name) => keys.set(name, value, options))),
    fits: () => until(async () => status().then((it) => it.usedBytes <= it.maxBytes)),
  };
}

async function setUp(t: TestContext, policy: CachePolicy) {
  const log = new MemoryLog();
  // The library opens a database without quotas.
  const { engine } = await openLimitsTestEngine({ log, ignoresQuotas: true });
  t.after(() => engine.close());
  await engine.namespaces.create("cache.below");
  await engine.namespaces.setCache("cache", { maxBytes: 100_000, policy });
  return { engine, log, ...cacheIn(engine) };
}

test("allkeys-lru evicts the unused keys of its namespace, and nothing else", async (t) => {
  const { engine, log, keys, fill, fits, status } = await setUp(t, "allkeys-lru");
  const cache = engine.namespace("cache");
  const others = ["global", "cache.below", "cache..db1"].map((it) => engine.namespace(it).keys);
  const large = value.repeat(200);
  await Promise.all([...others, cache.zmap].map((each) => each.set("k", large)));
  await cache.bucket("b").insert({ large });
  await cache.events.publish({ topic: "t", id: "e", in: 3_600_000, payload: large });
  await fill([...names("a", 30), ...names("b", 70)]);
  const { head } = log;
  await keys.exists(...names("a", 30));
  assert.equal(log.head, head);
  await fill(names("c", 40));
  await fits();
  const { usedBytes, evictedKeys } = await status();
  assert.deepEqual([usedBytes, evictedKeys], [100_000, 40]);
  assert.equal(await keys.exists(...names("a", 30), ...names("c", 40)), 70);
  for (const each of [...others, cache.zmap]) assert.ok(await each.get("k"));
  assert.equal(await cache.bucket("b").countDocuments(), 1);
  assert.equal((await cache.events.listPending({ topic: "t" })).items.length, 1);
});

for (const policy of ["volatile-lru", "volatile-ttl"] as const) {
  test(`${policy} evicts only keys with an expiry, and then rejects additions`, async (t) => {
    const { keys, fill, fits } = await setUp(t, policy);
    await fill(names("a", 40));
    await fill(names("b", 30), { ex: 2_000 });
    await fill(names("c", 30), { ex: 1_000 });
    await fill(names("d", 20));
    await fits();
    const counts = await Promise.all([..."abc"].map((it) => keys.exists(...names(it, 40))));
    assert.deepEqual(counts, policy === "volatile-lru" ? [40, 10, 30] : [40, 30, 10]);
    await fill(names("e", 41));
    await until(async () => (await keys.exists(...names("b", 30), ...names("c", 30))) === 0);
    await assert.rejects(keys.set("more", "1", { ex: 1 }), refused);
    await keys.set("a000", "smaller");
    await keys.delete("a001");
    await keys.set("more", "1");
  });
}

test("noeviction rejects a whole transaction once the cache is full", async (t) => {
  const { engine, fill } = await setUp(t, "noeviction");
  await fill(names("a", 101));
  const both = engine.transact((tx) => [tx.keys().set("k", "1"), tx.keys("cache").set("k", "1")]);
  await assert.rejects(both, refused);
  assert.equal(await engine.keys.exists("k"), 0);
  await engine.namespace("cache").zmap.set("k", value);
  await engine.namespaces.setCache("cache", { maxBytes: 0 });
  await fill(["more"]);
});

test("evicting a large key spares the keys that now fit", async (t) => {
  const { engine, keys, fill, fits } = await setUp(t, "allkeys-lru");
  await engine.namespaces.setCache("cache", { maxBytes: 2_000_000 });
  await keys.sets.add("large", ...names("m".repeat(200), 4_000));
  await fill(names("a", 1_000));
  await engine.namespaces.setCache("cache", { maxBytes: 1_100_000 });
  await fits();
  assert.equal(await keys.exists("large"), 0);
  assert.ok((await keys.exists(...names("a", 1_000))) >= 800);
});

test("a key that is larger than the whole cache is evicted instead of the others", async (t) => {
  const { keys, fill, fits } = await setUp(t, "allkeys-lru");
  await fill(names("a", 90));
  const writes = [
    () => keys.set("large", value.repeat(102)),
    () => keys.set("large", value.repeat(3_000)),
    () => keys.sets.add("large", ...names("m".repeat(50), 4_000)),
  ];
  for (const write of writes) {
    await write();
    await fits();
    assert.deepEqual([await keys.exists("large"), await keys.exists(...names("a", 90))], [0, 90]);
  }
  await keys.set("large", value.repeat(80));
  await fits();
  assert.equal(await keys.exists("large"), 1);
});

for (const [samples, isExact] of [
  [1, false],
  [1_000, true],
] as const) {
  test(`with ${samples} keys per eviction, the order is ${isExact ? "" : "not "}exact`, async (t) => {
    const { engine, keys, fill, fits } = await setUp(t, "volatile-ttl");
    engine.limits.caches.keysPerEviction = samples;
    await fill(names("a", 85), { ex: 2_000 });
    await fill(names("b", 15), { ex: 1_000 });
    await fill(names("c", 5), { ex: 3_000 });
    await fits();
    assert.equal((await keys.exists(...names("a", 85))) === 85, isExact);
  });
}

test("a cache stays near its size under a writer that never pauses", async (t) => {
  const { engine, fill, status } = await setUp(t, "allkeys-lru");
  await engine.namespaces.setCache("cache", { maxBytes: 1_000_000 });
  for (let round = 0; round < 20; round++) {
    await fill(names(String.fromCharCode(97 + round), 500));
    const { usedBytes } = await status();
    assert.ok(usedBytes <= 2_000_000, `${usedBytes} bytes in round ${round}`);
  }
});

test("evictions make room in a storage quota", async (t) => {
  const { engine, fill, fits } = await setUp(t, "allkeys-lru");
  engine.limits.start();
  await engine.limits.set({ kind: "namespaces", name: "cache" }, { storageBytes: 150_000 });
  for (const prefix of "abcdefgh") await fill(names(prefix, 40)).then(fits);
  assert.equal(engine.limits.list()[0]?.used, 100_000);
  await assert.rejects(engine.namespace("cache").zmap.set("k", value.repeat(60)), refused);
});

test("the setting moves with its namespace, and is purged with it", async (t) => {
  const { engine, status } = await setUp(t, "allkeys-lru");
  const { namespaces } = engine;
  await namespaces.move("cache", "moved");
  await namespaces.create("cache");
  assert.deepEqual(
    [(await status()).maxBytes, (await namespaces.getCache("moved")).maxBytes],
    [0, 100_000],
  );
  await namespaces.remove("moved");
  await namespaces.purge("moved");
  assert.equal(engine.limits.caches.active.size, 0);
  await assert.rejects(namespaces.setCache("moved", { maxBytes: 1 }), { code: "NOT_FOUND" });
});

test("a cache can be set on a full disk, and goes on evicting after a crash", async () => {
  const node = new SimulatedNode(1, { segmentBytes: 8192, indexIntervalBytes: 1024 });
  let db = await node.open();
  await db.namespaces.create("cache");
  await cacheIn(db).fill(names("a", 100));
  node.disk.setCapacity(node.disk.usedBytes + 64 * 1024 * 1024);
  const others = await node.disk.open("others", { mode: "write" });
  await others.truncate((await node.disk.freeBytes("data")) - 700 * 1024);
  await others.close();
  await node.clock.advance(2_000);
  await db.keys.set("noticed", "x");
  await node.clock.advance(1_000);
  await assert.rejects(db.keys.set("k", value), { code: "DISK_FULL" });
  await db.namespaces.setCache("cache", { maxBytes: 50_000, policy: "allkeys-lru" });
  await cacheIn(db).fits();
  node.die("kill");
  node.disk.setCapacity(Number.MAX_SAFE_INTEGER);
  db = await node.open();
  await cacheIn(db).fill(names("b", 20));
  await cacheIn(db).fits();
  assert.equal(await cacheIn(db).keys.exists(...names("b", 20)), 20);
  assert.equal(await cacheIn(db).keys.exists(...names("a", 100)), 30);
  await db.close();
});

test("a size is refused while a node of an earlier release is in the cluster", async (t) => {
  let older: string | undefined = "old";
  const leading = {
    epoch: epoch(1),
    leadership: { isHeld: true },
    capabilities: clusterCapabilities(() => older),
  };
  const base = openMemoryTree();
  const replica = openReplica(base, 1_000_000);
  const { engine } = await openLimitsTestEngine({
    base,
    leading: { ...leading, replica, othersNeedFrom: () => logIndex(1) },
  });
  t.after(() => engine.close());
  const setSize = (maxBytes: number) => engine.namespaces.setCache("global", { maxBytes });
  await assert.rejects(setSize(1_000), /node old runs an earlier release/);
  assert.equal(engine.limits.caches.active.size, 0);
  older = undefined;
  await setSize(1_000);
  older = "old";
  await setSize(0);
  assert.equal(engine.limits.caches.active.size, 0);
});

test("a follower shows the setting, and only copies the leader's evictions", async (t) => {
  const all = await SimulatedShards.start(t, { count: 1 });
  const leader = all.engine(0);
  await leader.namespaces.create("cache");
  await cacheIn(leader).fill(names("a", 20));
  const node = await ReplicaNode.start(t, all);
  await leader.namespaces.setCache("cache", { maxBytes: 10_000, policy: "allkeys-lru" });
  await node.catchUp();
  await node.show();
  const { keys, status } = cacheIn(node.engine);
  assert.deepEqual([(await status()).maxBytes, await keys.exists(...names("a", 20))], [10_000, 10]);
});
