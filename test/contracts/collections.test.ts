import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { connect, open } from "../../src/index.ts";
import type { KeysApi, SortedEntry, SortedRangeOptions } from "../../src/index.ts";
import { collectItems, openLibrary } from "../support/library-database.ts";
import { SimulatedShards } from "../support/simulated-shards.ts";

const shown = (entry: SortedEntry | undefined) => entry && `${entry.member}=${entry.score}`;

async function lists({ list }: KeysApi, key: string): Promise<void> {
  assert.deepEqual([await list.push(key), await list.pop(key)], [0, undefined]);
  assert.equal(await list.push(key, "c", 4, "c", "", "c"), 5);
  assert.equal(await list.unshift(key, "a", Buffer.from("é")), 7);
  assert.equal(await list.remove(key, "c", -1), 1);
  await list.set(key, -3, "d");
  assert.equal(String(await list.range(key)), "a,é,c,d,c,");
  await assert.rejects(list.set(key, 6, "x"), { message: `Index out of range: key ${key}` });
  assert.deepEqual(await list.pop(key), Buffer.alloc(0));
  assert.deepEqual([await list.shift(key), await list.take(key)].map(String), ["a", "é"]);
  await list.trim(key, 1, -1);
  assert.deepEqual([await list.at(key, 0), await list.at(key, 2)], [Buffer.from("d"), undefined]);
  assert.deepEqual([await list.length(key), String(await list.range(key, -1))], [2, "c"]);
}

async function sets({ sets: api }: KeysApi, key: string): Promise<void> {
  assert.equal(await api.add(key, "a", 1, "a", "x".repeat(5_000), "é"), 4);
  assert.deepEqual([await api.has(key, "1"), await api.has(key, "b")], [true, false]);
  const all = await api.members(key);
  assert.deepEqual(all.map(String).sort(), ["1", "a", "x".repeat(5_000), "é"]);
  for (const [at, member] of all.entries()) {
    assert.deepEqual(await api.members(key, { after: all[at - 1], limit: 1 }), [member]);
  }
  assert.deepEqual([await api.delete(key, must(all[1]), "b"), await api.size(key)], [1, 3]);
  assert.deepEqual(await api.members(key, { after: all[1] }), all.slice(2));
}

async function sortedSets({ sorted }: KeysApi, key: string): Promise<void> {
  const entries = Array.from("abcde", (member, score) => ({ member, score }));
  assert.equal(await sorted.addMany(key, entries), 5);
  assert.equal(await sorted.add(key, { member: "z", score: Infinity }), true);
  assert.equal(await sorted.add(key, { member: "y", score: 1 }, { only: "present" }), false);
  await sorted.add(key, { member: "c", score: 0 }, { onlyIf: "greater" });
  assert.deepEqual([await sorted.increment(key, "e", 0.5), await sorted.score(key, "c")], [4.5, 2]);
  await assert.rejects(sorted.increment(key, "z", -Infinity), { code: "INVALID_ARGUMENT" });
  const ranges: readonly [SortedRangeOptions, string][] = [
    [{ gt: 1, lte: 3 }, "c=2,d=3"],
    [{ gt: 0, gte: 2, lt: 3, lte: 3 }, "c=2"],
    [{ reverse: true, limit: 2 }, "z=Infinity,e=4.5"],
    [{ offset: 4, lt: Infinity }, "e=4.5"],
    [{ limit: 0 }, ""],
  ];
  for (const [options, expected] of ranges) {
    assert.equal(String((await sorted.range(key, options)).map(shown)), expected);
  }
  assert.deepEqual([await sorted.rank(key, "b"), await sorted.rank(key, "y")], [1, undefined]);
  assert.equal(await sorted.rank(key, "b", { reverse: true }), 4);
  assert.deepEqual([await sorted.count(key, { gt: 2 }), await sorted.size(key)], [3, 6]);
  assert.equal(shown(await sorted.popMin(key)), "a=0");
  assert.equal(shown(await sorted.popMax(key)), "z=Infinity");
  assert.equal(await sorted.deleteByScore(key, { lt: 2 }), 1);
  assert.equal(await sorted.deleteByRank(key, -1, -1), 1);
  assert.equal(await sorted.delete(key, "c", "e"), 1);
}

async function allTypes(keys: KeysApi, key = "key"): Promise<void> {
  for (const [type, run] of [
    ["list", lists],
    ["set", sets],
    ["zset", sortedSets],
  ] as const) {
    await run(keys, key);
    assert.equal(await keys.type(key), type);
    assert.equal(String(await collectItems(keys.scan({ type }))), key);
    assert.deepEqual(await collectItems(keys.scan({ type: "stream" })), []);
    await assert.rejects(keys[type === "list" ? "sorted" : "list"].take(key), {
      message: new RegExp(`wrong kind of value: key .* is a ${type}, not a (list|zset)$`),
    });
    await keys.delete(key);
  }
}

async function inTransaction(keys: KeysApi): Promise<void> {
  await allTypes(keys);
  assert.deepEqual([await keys.list.take("no"), await keys.sorted.wait("no")], [undefined, false]);
}

async function waits({ list, sorted }: KeysApi, key = "key"): Promise<void> {
  const controller = new AbortController();
  const aborted = assert.rejects(list.take(key, { signal: controller.signal }), /Enough/);
  const takers = [list.take(key), list.take(key), list.take(key)];
  assert.equal(await list.take(key, { waitMs: 0 }), undefined);
  assert.equal(await list.wait(key, { waitMs: 0 }), false);
  controller.abort(new Error("Enough"));
  await aborted;
  await list.push(key, "");
  await Promise.race(takers);
  await list.push(key, "b", "c");
  assert.deepEqual((await Promise.all(takers)).map(String).sort(), ["", "b", "c"]);
  const waited = sorted.wait(key);
  await sorted.add(key, { member: "m", score: 0 });
  assert.deepEqual([await waited, shown(await sorted.take(key))], [true, "m=0"]);
}

async function served(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-collections-"));
  const db = await open(folder, { listen: { grpc: "127.0.0.1:0" } });
  const remote = await connect(must(db.addresses.grpc));
  t.after(async () => {
    await remote.close();
    await db.close();
    rmSync(folder, { recursive: true });
  });
  return remote;
}

for (const [name, start] of [
  ["open()", openLibrary],
  ["connect()", served],
] as const) {
  test(`collections after ${name}: single calls, transactions and blocking calls`, async (t) => {
    const db = await start(t);
    await allTypes(db.keys);
    await db.transact(async (tx) => inTransaction(tx.keys()));
    await waits(db.keys);
    const closed = assert.rejects(db.keys.list.take("none"), { code: "CLOSED" });
    await db.keys.get("none");
    await db.close();
    await closed;
  });
}

test("collections work on each of several shards", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  for (const key of all.keys()) {
    await allTypes(all.engine(0).keys, key);
    await waits(all.engine(0).keys, key);
  }
  const conversation = all.engine(0).converse();
  await conversation.begin();
  await inTransaction(conversation.namespace("global").keys);
  await conversation.commit("token");
});

test("take() times out after waitMs and does not see the writes of a failed transaction", async (t) => {
  const db = await openLibrary(t);
  const start = db.clock.now();
  const taken = db.keys.list.take("key", { waitMs: 70_000 });
  const endedAt = taken.then(() => db.clock.now());
  const failing = db.transact((tx) => {
    tx.keys().list.push("key", "a");
    tx.keys().sets.add("key", "a");
  });
  await assert.rejects(failing, /wrong kind/);
  await db.clock.advance(100_000);
  assert.deepEqual([await taken, await endedAt], [undefined, start + 70_000]);
});
