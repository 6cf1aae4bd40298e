import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openLimitsTestEngine } from "../../../test/support/limited-engine.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { until } from "../../../test/support/until.ts";
import { must } from "../../base/assert.ts";
import type { Engine } from "../engine.ts";
import type { KeysApi } from "../keys/keys-api.ts";

const MAX_BYTES = 500_000;
const SLACK_BYTES = 64 * 1024;
/** A large value with its names and headers. */
const WRITE_BYTES = 23_000;
const small = "s".repeat(200);
const large = "x".repeat(20_000);
const times = <T>(count: number, make: (n: number) => T): T[] =>
  Array.from({ length: count }, (_, n) => make(n));

/** Records the largest size that the engine's only cache has after any write. */
function watchPeak(engine: Engine) {
  const { caches } = engine.limits;
  const seen = { peak: 0, cache: must([...caches.active.values()][0]) };
  const grown = caches.grown.bind(caches);
  caches.grown = (cache, bytes) => {
    seen.peak = Math.max(seen.peak, cache.rows.bytes);
    grown(cache, bytes);
  };
  return seen;
}

/** Opens a cache that is full of small values. Time slices are counted in steps, not in time. */
async function setUp(t: TestContext) {
  const { engine } = await openLimitsTestEngine({ ignoresQuotas: true });
  t.after(() => engine.close());
  await engine.namespaces.create("cache");
  await engine.namespaces.setCache("cache", { maxBytes: MAX_BYTES, policy: "allkeys-lru" });
  await engine.transact((tx) => times(2_250, (n) => tx.keys("cache").set(`s${n}`, small)));
  const client = () => engine.namespace("cache", engine.createGate()).keys;
  return { engine, client, seen: watchPeak(engine) };
}

const writes: Record<string, (keys: KeysApi, name: string) => Promise<unknown>> = {
  strings: (keys, name) => keys.set(name, large),
  sets: (keys, name) => keys.sets.add(name, ...times(20, (n) => n + large.slice(0, 500))),
};

for (const [type, write] of Object.entries(writes)) {
  test(`any number of writers of ${type} exceed the size by the slack and one write`, async (t) => {
    const { client, seen } = await setUp(t);
    const writers = times(60, client).map(async (keys, n) => {
      for (let round = 0; round < 3; round++) await write(keys, `l${n}:${round}`);
    });
    await Promise.all(writers);
    assert.ok(seen.peak <= MAX_BYTES + SLACK_BYTES + WRITE_BYTES, `${seen.peak} bytes`);
    await until(async () => seen.cache.rows.bytes <= MAX_BYTES);
  });
}

test("transactions, which name no namespace beforehand, add one more write", async (t) => {
  const { engine, seen } = await setUp(t);
  await Promise.all(
    times(100, (n) => engine.transact((tx) => tx.keys("cache").set(`l${n}`, large))),
  );
  assert.ok(seen.peak <= MAX_BYTES + SLACK_BYTES + 2 * WRITE_BYTES, `${seen.peak} bytes`);
});

test("only the writers of the cache wait, and a client's calls stay in order", async (t) => {
  const { engine, client, seen } = await setUp(t);
  // The eviction runs, but frees nothing.
  const stalled = t.mock.method(seen.cache, "evictSome", () => 0);
  await Promise.all(times(4, (n) => client().set(`l${n}`, large)));
  const gate = engine.createGate();
  const { keys } = engine.namespace("cache", gate);
  let isWritten = false;
  const written = keys.set("k", "1").then(() => (isWritten = true));
  const read = gate.pass(() => engine.transact((tx) => tx.keys("cache").get("k")));
  await engine.namespace("global", engine.createGate()).keys.set("k", large);
  await engine.namespace("cache").bucket("b").insert({ large });
  assert.equal(await client().exists("l0"), 1);
  assert.equal(isWritten, false);
  stalled.mock.restore();
  await written;
  assert.equal(String(await read), "1");
});

test("after the size was lowered, writers do not wait for the whole excess", async (t) => {
  const { engine, client, seen } = await setUp(t);
  const lowered = engine.namespaces.setCache("cache", { maxBytes: 100_000 });
  const written = times(8, (n) => client().set(`l${n}`, large));
  let bytesAtLastWrite = 0;
  const { caches } = engine.limits;
  const grown = caches.grown.bind(caches);
  caches.grown = (cache, bytes) => {
    if (bytes > 0) bytesAtLastWrite = cache.rows.bytes;
    grown(cache, bytes);
  };
  await Promise.all([lowered, ...written]);
  assert.ok(bytesAtLastWrite > 100_000 + SLACK_BYTES + WRITE_BYTES, `${bytesAtLastWrite} bytes`);
  await until(async () => seen.cache.rows.bytes <= 100_000);
});

for (const count of [1, 2]) {
  test(`with ${count} shards, each bounds its share under many RESP connections`, async (t) => {
    const all = await SimulatedShards.start(t, { count });
    const admin = all.connect(0);
    await admin.call(`CONFIG SET maxmemory ${MAX_BYTES} maxmemory-policy allkeys-lru`);
    await all.until(admin.pipeline(...times(2_400, (n) => ["SET", `s${n}`, small])));
    await all.time.advance(2_000);
    const seen = times(count, (shard) => watchPeak(all.engine(shard)));
    const writers = times(40, (n) => {
      return all.connect(n % count).pipeline(...times(4, (at) => ["SET", `l${n}:${at}`, large]));
    });
    assert.deepEqual(new Set((await all.until(Promise.all(writers))).flat()), new Set(["OK"]));
    const peak = seen.reduce((sum, each) => sum + each.peak, 0);
    assert.ok(peak <= MAX_BYTES + count * (SLACK_BYTES + 2 * WRITE_BYTES), `${peak} bytes`);
    await all.time.advance(1_000);
    assert.ok((await all.engine(0).namespaces.getCache("global")).usedBytes <= MAX_BYTES);
  });
}

/** Sends 40 simultaneous writes through shard 0 to a full cache on shards 1 and 2. */
async function peakOfCrossShardWrites(t: TestContext, maxBytes: number): Promise<number> {
  const all = await SimulatedShards.start(t, { count: 3 });
  const admin = all.connect(0);
  const [, first, second] = all.keys();
  await admin.call(`CONFIG SET maxmemory ${maxBytes} maxmemory-policy allkeys-lru`);
  const mset = (name: string, value: string) => {
    return ["MSET", `{${first}}${name}`, value, `{${second}}${name}`, value];
  };
  await all.until(
    admin.pipeline(...times(Math.floor(maxBytes / 39_000), (n) => mset(`s${n}`, large))),
  );
  await all.time.advance(2_000);
  const seen = [1, 2].map((shard) => watchPeak(all.engine(shard)));
  const writers = times(40, (n) => all.connect(0).call(mset(`l${n}`, large)));
  assert.deepEqual(new Set(await all.until(Promise.all(writers))), new Set(["OK"]));
  return seen.reduce((sum, each) => sum + each.peak, 0);
}

test("cross-shard writes wait for the eviction on each shard that they write to", async (t) => {
  const peak = await peakOfCrossShardWrites(t, 2_000_000);
  // A shard's share includes the space that the other has left, which is less than one value.
  assert.ok(peak <= 2_000_000 + 2 * (SLACK_BYTES + 2 * WRITE_BYTES), `${peak} bytes`);
});

test("cross-shard writes succeed even if the unfinished ones fill the cache", async (t) => {
  await peakOfCrossShardWrites(t, MAX_BYTES);
});
