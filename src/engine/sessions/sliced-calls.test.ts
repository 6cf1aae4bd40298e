import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { findKeyIntegrityFaults } from "../../models/keys/check-keys.ts";
import { hiddenCollectionPrefixes } from "../../models/keys/hidden-collections.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../store/memory/memory-tree.ts";
import type { Engine } from "../engine.ts";
import { openDirectory } from "../open/open.ts";

/** More than one slice handles. */
const SIZE = 10_000;
const numbers = Array.from({ length: SIZE }, (_, at) => String(at));
const entries = numbers.map((member, score) => ({ member, score }));
/** This key belongs to the second of two shards. */
const key = "a";

interface World {
  /** The engine that receives the calls. */
  readonly engine: Engine;
  /** The engine that has the key. */
  readonly owner: Engine;
  until<T>(promise: Promise<T>): Promise<T>;
}

async function oneShard(t: TestContext): Promise<World> {
  const random = new SeededRandom(1);
  const openBaseTree = async () => openMemoryTree(new MemoryTreeStorage());
  const parts = { clock: new SimulatedClock(), disk: new SimulatedDisk(random), random };
  const options = { settings: {}, warn: assert.fail };
  const engine = await openDirectory("data", { ...parts, openBaseTree }, options);
  t.after(() => engine.close());
  return { engine, owner: engine, until: (promise) => promise };
}

async function twoShards(t: TestContext): Promise<World> {
  const all = await SimulatedShards.start(t, { count: 2 });
  return { engine: all.engine(0), owner: all.engine(1), until: (promise) => all.until(promise) };
}

function assertClean({ shardParts: { shard } }: Engine): void {
  assert.deepEqual(hiddenCollectionPrefixes(shard.tip), []);
  assert.deepEqual([...findKeyIntegrityFaults(shard.tip)], []);
}

for (const [where, start] of Object.entries({ "one shard": oneShard, "two shards": twoShards })) {
  test(`calls on a key stay in order around sliced calls, on ${where}`, async (t) => {
    const { engine, owner, until } = await start(t);
    const { sorted } = engine.keys;
    const results = await until(
      Promise.all([
        sorted.addMany(key, entries),
        sorted.size(key),
        sorted.range(key).then((all) => all.map(({ member }) => String(member))),
        sorted.deleteByScore(key, { gte: 1000 }),
        sorted.add(key, { member: "late", score: SIZE }),
        sorted.deleteByRank(key, 0, 1),
        sorted.size(key),
      ]),
    );
    assert.deepEqual(results, [SIZE, SIZE, numbers, SIZE - 1000, true, 2, 999]);
    assertClean(owner);
  });

  test(`a sliced call returns the state in which it began, on ${where}`, async (t) => {
    const { engine, owner, until } = await start(t);
    const { list } = engine.keys;
    await until(list.unshift(key, ...numbers));
    const [values] = await until(Promise.all([list.range(key), list.set(key, -1, "new")]));
    assert.deepEqual(values.map(String), numbers);
    assert.equal(await until(list.remove(key, "new")), 1);
    await assert.rejects(until(engine.keys.sets.members(key)), /key a is a list, not a set/);
    await assert.rejects(until(engine.keys.sets.add(key, ...numbers)), {
      code: "INVALID_ARGUMENT",
    });
    assertClean(owner);
  });

  test(`a long read in a transaction does not see later calls, on ${where}`, async (t) => {
    const { engine, until } = await start(t);
    await until(engine.keys.list.push(key, ...numbers));
    const done = engine.transactAsync(async (tx) => {
      const { list } = tx.keys();
      const [before] = await Promise.all([list.range(key), list.set(key, -1, "new")]);
      return [before, await list.range(key)].map((values) => String(values.at(-1)));
    });
    assert.deepEqual(await until(done), ["9999", "new"]);
  });
}

test("a large write pauses on the shard that has its key", async (t) => {
  const { engine, owner, until } = await twoShards(t);
  const { shard, clock } = owner.shardParts;
  const paused = async (): Promise<void> => {
    while (hiddenCollectionPrefixes(shard.tip).length === 0)
      await new Promise<void>((resolve) => clock.soon(resolve));
  };
  await until(Promise.all([engine.keys.sorted.addMany(key, entries), paused()]));
  assertClean(owner);
});

test("long reads let other work run before they end", async (t) => {
  const { engine } = await oneShard(t);
  const { keys } = engine;
  await keys.sets.add("set", ...numbers);
  await keys.hash.set("hash", Object.fromEntries(numbers.map((name) => [name, name])));
  await Promise.all(numbers.map((name) => engine.zmap().set(name, name)));
  const reads = [
    () => keys.sets.members("set"),
    () => keys.hash.getAll("hash"),
    () => engine.zmap().range({ limit: SIZE }),
  ];
  for (const read of reads) {
    const all = read();
    const turn = new Promise((resolve) => engine.shardParts.clock.soon(() => resolve("turn")));
    assert.equal(await Promise.race([all, turn]), "turn");
    assert.equal((await all).length, SIZE);
  }
});

test("a sliced call copies its arguments", async (t) => {
  const { keys } = (await oneShard(t)).engine;
  const value = Buffer.from("x");
  const pushed = keys.list.push(key, ...numbers, value);
  value.fill("y");
  await pushed;
  assert.equal(String(await keys.list.at(key, -1)), "x");
});

test("no later call overtakes a large write that is not awaited", async (t) => {
  const { engine } = await oneShard(t);
  const later = {
    "a synchronous transaction": () => engine.transact((tx) => tx.keys().delete(key)),
    "an asynchronous transaction": () => engine.transactAsync((tx) => tx.keys().delete(key)),
  };
  for (const [name, remove] of Object.entries(later)) {
    const results = await Promise.all([engine.keys.sets.add(key, ...numbers), remove()]);
    assert.deepEqual(results, [SIZE, 1], name);
  }
});

test("close() waits for a sliced call, and for the calls behind it", async (t) => {
  const { engine } = await oneShard(t);
  const { sorted } = engine.keys;
  const calls = Promise.all([
    sorted.addMany(key, entries),
    sorted.range(key),
    sorted.delete(key, 1),
  ]);
  await engine.close();
  const [added, all, deleted] = await calls;
  assert.deepEqual([added, all.length, deleted], [SIZE, SIZE, 1]);
});
