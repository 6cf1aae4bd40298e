import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openLimitsTestEngine } from "../../../test/support/limited-engine.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { until } from "../../../test/support/until.ts";
import { finishSteps } from "../../base/steps.ts";
import { Scheduler } from "../../ports/scheduler.ts";
import type { Engine } from "../engine.ts";
import { UNCHANGED_PER_REPORT_MAX } from "./changed-entries.ts";
import { KeyCache } from "./key-cache.ts";
import { meteredRangesOf } from "./metered-ranges.ts";
import { LimitSubjectStore } from "./limit-subject-store.ts";
import { RowStorageMeter } from "./row-bytes.ts";
import { TopicUsageMeter } from "./topic-usage-meter.ts";

const COUNT = 600;
const tenants = Array.from({ length: COUNT }, (_, n) => `all.t${n}`);
const quota = { pendingEvents: 2, storageBytes: 10_000 };
const refused = { code: "LIMIT_EXCEEDED" };
const later = (id: string) => ({ topic: "t", id, in: 3_600_000, payload: "x" });

async function limitTenants({ limits }: Engine): Promise<void> {
  await Promise.all(tenants.map((name) => limits.set({ kind: "namespaces", name }, quota)));
}

async function openTree(t: TestContext) {
  const { engine, time } = await openLimitsTestEngine();
  t.after(() => engine.close());
  await Promise.all(["other", ...tenants].map((name) => engine.namespaces.create(name)));
  return { engine, time, tip: () => engine.shardParts.shard.tip };
}

test("changing a limit counts only its own namespace, and listing all of them pauses", async (t) => {
  const { engine } = await openTree(t);
  await limitTenants(engine);
  const counts = t.mock.method(TopicUsageMeter.prototype, "count").mock;
  await engine.limits.set({ kind: "namespaces", name: "all.t0" }, { ...quota, pendingEvents: 3 });
  assert.ok(counts.callCount() <= 4, `${counts.callCount()} counts`);
  const pauses = t.mock.method(Scheduler.prototype, "join").mock;
  counts.resetCalls();
  const listed = engine.limits.listInSlices();
  assert.ok(pauses.callCount() > 0 && counts.callCount() < COUNT, `${counts.callCount()} counts`);
  assert.deepEqual(await listed, engine.limits.list());
});

test("changing a cache or a limit visits no other cache or limit", async (t) => {
  const { engine } = await openTree(t);
  const cache = { maxBytes: 1e6, policy: "allkeys-lru" } as const;
  await limitTenants(engine);
  await Promise.all(tenants.map((name) => engine.namespaces.setCache(name, cache)));
  // The background measurement visits all caches after each round.
  t.mock.method(engine.shardParts.clock, "after", () => ({ cancel() {} }));
  const caches = t.mock.method(KeyCache.prototype, "addDebt").mock;
  const limits = t.mock.method(LimitSubjectStore.prototype, "of").mock;
  await engine.namespaces.setCache("other", cache);
  await engine.limits.set({ kind: "namespaces", name: "other" }, quota);
  assert.equal(caches.callCount(), 1);
  assert.ok(limits.callCount() < 20, `${limits.callCount()} lookups`);
});

test("a quota on a large tree counts its events without reading the tree", async (t) => {
  const { engine, time, tip } = await openTree(t);
  await engine.namespaces.create("all.t7.deep");
  for (const name of ["other", "global", "all", "all.t7.deep", "all.t599..db3"])
    await engine.namespace(name).events.publish(later("a"));
  const ranges = t.mock.method(tip(), "range").mock;
  const [report] = await engine.limits.set(
    { kind: "namespaces", name: "all" },
    { pendingEvents: 3 },
  );
  assert.equal(report?.used, 3);
  assert.ok(ranges.callCount() > 0 && ranges.callCount() < 50, `${ranges.callCount()} scans`);
  const { events } = engine.namespace("all.t1");
  await assert.rejects(events.publish(later("b")), refused);
  await engine.namespaces.move("all.t7", "other.t7");
  time.ms += 1000;
  await events.publish(later("b"));
  await assert.rejects(events.publish(later("c")), refused);
});

test("the storage of a large tree is planned in steps, and includes later writes", async (t) => {
  const { engine, tip } = await openTree(t);
  const value = "x".repeat(1000);
  await engine.namespace("all.t5").keys.set("k", value);
  await engine.namespace("other").keys.set("k", value);
  const meter = new RowStorageMeter(engine.shardParts.shard, "all");
  const ranges = t.mock.method(tip(), "range").mock;
  finishSteps(meteredRangesOf(tip(), "all", []));
  const all = ranges.callCount();
  ranges.resetCalls();
  meter.step();
  assert.ok(all >= 3 * COUNT && ranges.callCount() < all / 2, `${ranges.callCount()} of ${all}`);
  ranges.restore();

  await engine.limits.set({ kind: "namespaces", name: "all" }, { storageBytes: 1e6 });
  await engine.namespaces.create("all.a");
  await engine.namespace("all.a").bucket("b").insert({ value });
  await engine.namespace("all.t599..db2").keys.set("k", value);
  const exact = new RowStorageMeter(engine.shardParts.shard, "all");
  while (exact.isDue) exact.step();
  assert.ok(exact.bytes > 3000 && exact.bytes < 3500, `${exact.bytes} bytes`);
  await until(() => engine.limits.list()[0]?.used === exact.bytes);
});

test("a bucket that moves while the ranges are planned counts once", async (t) => {
  const { engine } = await openTree(t);
  await engine
    .namespace("all")
    .bucket("b")
    .insert({ value: "x".repeat(10_000) });
  const meter = new RowStorageMeter(engine.shardParts.shard, "all");
  meter.step();
  meter.step();
  const session = engine.openSession();
  session.useNamespace("all");
  const to = { namespace: "all.t599", bucket: "b", dropsTarget: false };
  engine.documents.renameBucket(session.context, "b", to);
  while (meter.isDue) meter.step();
  assert.ok(meter.bytes > 10_000 && meter.bytes < 11_000, `${meter.bytes} bytes`);
});

test("shards report a changed usage at once, and look at only a few idle limits", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  await all.until(Promise.all(tenants.map((name) => all.engine(0).namespaces.create(name))));
  await all.until(limitTenants(all.engine(0)));
  await all.time.advance(3000);
  const counts = t.mock.method(TopicUsageMeter.prototype, "count").mock;
  await all.time.advance(100);
  assert.ok(counts.callCount() <= 4 * UNCHANGED_PER_REPORT_MAX, `${counts.callCount()} counts`);
  counts.restore();
  const [here, there] = all.keys();
  const client = all.connect(0);
  const value = "x".repeat(6000);
  for (const name of ["all.t3", "all.t200", "all.t401"]) {
    await client.call(["NAMESPACE", "USE", name]);
    assert.equal(await client.call(["SET", there, value]), "OK");
    await all.time.advance(200);
    assert.match(String(await client.call(["SET", here, value])), /^-OOM /);
    await client.call(["DEL", there]);
    await all.time.advance(200);
    assert.equal(await client.call(["SET", here, value]), "OK");
  }
});
