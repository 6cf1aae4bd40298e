import assert from "node:assert/strict";
import { test } from "node:test";
import { runCountingSteps } from "../../../test/support/count-steps.ts";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { startPair } from "../../../test/support/follower-pair.ts";
import { BucketShards } from "../../../test/support/sharded-buckets.ts";
import { finishSteps } from "../../base/steps.ts";
import { FollowerShard } from "../../shard/follower-shard.ts";
import { RowStorageMeter } from "../limits/row-bytes.ts";
import { PreloadedState } from "./preloaded-state.ts";

test("PreloadedState keeps only the buckets that need work at the start", async (t) => {
  const db = await BucketShards.start(t, { count: 1 });
  const collation = { locale: "en", strength: 2 };
  const index = { key: { k: 1 }, name: "k" };
  await db.run({ create: "plain" });
  await db.run({ createIndexes: "indexed", indexes: [index] });
  await db.run({ create: "collated", collation });
  await db.run({ createIndexes: "collatedIndex", indexes: [{ ...index, collation }] });
  const state = finishSteps(PreloadedState.read(db.all.engine(0).shardParts.shard.tip));
  assert.deepEqual(
    state.takeBuckets().map(({ name }) => name),
    ["collated", "collatedIndex"],
  );
});

test("PreloadedState reads buckets with many indexes in more steps", async (t) => {
  const db = await BucketShards.start(t, { count: 1 });
  const steps = () =>
    runCountingSteps(PreloadedState.read(db.all.engine(0).shardParts.shard.tip)).steps;
  const before = steps();
  const indexes = Array.from({ length: 63 }, (_, n) => ({ key: { [`k${n}`]: 1 }, name: `k${n}` }));
  for (let n = 0; n < 10; n++) await db.run({ createIndexes: `b${n}`, indexes });
  assert.equal(steps() - before, 2);
});

test("a start reads the users in steps, before the engine is built", async (t) => {
  const db = await EngineFixture.start(t);
  const steps = () => runCountingSteps(PreloadedState.read(db.engine.shardParts.shard.tip)).steps;
  const before = steps();
  const catalog = { isCommand: () => true, isCategory: () => true };
  const names = Array.from({ length: 600 }, (_, n) => `u${n}`);
  await Promise.all(names.map((name) => db.engine.users.change(name, ["on"], catalog)));
  assert.equal(steps() - before, 2);
  const taken = t.mock.method(PreloadedState.prototype, "takeUsers").mock;
  await db.restart();
  assert.equal(db.engine.users.find("u7")?.access, new Map(taken.calls[0]?.result).get("u7"));
  assert.equal(db.engine.users.all.length, 601);
});

test("a new follower knows the API keys before it has loaded the series", async (t) => {
  const { leader, follow, catchUp, until } = await startPair(t);
  await until(leader.series("db").query("CREATE DATABASE db"));
  const key = await until(leader.seriesKeys.create({ name: "k", database: "db", access: "READ" }));
  await catchUp();
  t.mock.method(FollowerShard.prototype, "loadModels", () => {});
  const follower = follow();
  assert.equal(follower.seriesKeys.find(key)?.name, "k");
  await until(follower.close());
});

test("a start reads limits and caches in steps, and measures few of them at once", async (t) => {
  const db = await EngineFixture.start(t);
  const steps = () => runCountingSteps(PreloadedState.read(db.engine.shardParts.shard.tip)).steps;
  const before = steps();
  const { namespaces, limits } = db.engine;
  const names = Array.from({ length: 260 }, (_, n) => `n${n}`);
  const cache = { maxBytes: 1e6, policy: "allkeys-lru" } as const;
  await Promise.all(names.map((name) => namespaces.create(name)));
  await db.engine.namespace("n0").keys.set("k", "x".repeat(1000));
  await Promise.all(names.map((name) => namespaces.setCache(name, cache)));
  const quota = { storageBytes: 1500 };
  await Promise.all(names.map((name) => limits.set({ kind: "namespaces", name }, quota)));
  assert.equal(steps() - before, 3);

  await db.engine.close();
  const taken = t.mock.method(PreloadedState.prototype, "takeLimits").mock;
  const measured = t.mock.method(RowStorageMeter.prototype, "step").mock;
  await db.restart();
  assert.ok(measured.callCount() < 10, `${measured.callCount()} steps`);
  const subject = db.engine.limits.find({ kind: "namespaces", name: "n0" });
  assert.equal(subject, taken.calls[0]?.result?.limits[0]?.subject);
  assert.equal(db.engine.limits.caches.active.size, names.length);
  await assert.rejects(db.engine.namespace("n0").keys.set("l", "x".repeat(1000)), {
    code: "LIMIT_EXCEEDED",
  });
  assert.ok(db.engine.limits.statistics([]).some(({ refused }) => refused === 1));
});
