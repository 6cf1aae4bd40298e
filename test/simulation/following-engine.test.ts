/** Tests the read-only engine through which a follower serves its protocols. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex } from "../../src/base/ids.ts";
import { Engine } from "../../src/engine/engine.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";
import { SpillFileManager } from "../../src/engine/common/spill-file-manager.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedDisk } from "../../src/ports/simulated-disk.ts";
import { REFRESH_PINNED_BYTES } from "../../src/shard/follower-shard.ts";
import { FollowerLogApplier } from "../../src/shard/follower.ts";
import { openReplica } from "../../src/shard/replica.ts";
import { openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import { drainCursor } from "../support/documents-fixture.ts";
import { memoryEngine } from "../support/memory-engine.ts";
import { until } from "../support/until.ts";

const names = { isCommand: () => true, isCategory: () => true };

test("a follower's database serves reads and rejects writes", async () => {
  const clock = new RealClock();
  const { engine: leader, log } = await memoryEngine(clock);
  const base = openMemoryTree();
  const follower = new FollowerLogApplier({ replica: openReplica(base, 10_000), clock });
  const catchUp = async (): Promise<void> => {
    for await (const record of log.read(logIndex(follower.index + 1))) {
      await follower.backpressure();
      follower.apply(record);
    }
  };
  const warnings: string[] = [];
  const engine = Engine.follow({
    rows: follower,
    base,
    clock,
    random: new SeededRandom(1),
    settings: resolveEngineSettings({}),
    metrics: noMetrics,
    warn: (message) => void warnings.push(message),
  });
  const rowCount = async (of: Engine): Promise<unknown> => {
    const [series] = await of.series("db").query("SELECT count(v) FROM m");
    return series?.rows[0]?.["count"];
  };

  await leader.keys.set("k", "1");
  await leader.namespaces.create("team");
  await leader.namespace("team").keys.set("k", "2");
  await leader.events.publish({ id: "a", topic: "t", payload: "x", at: clock.now() + 3_600_000 });
  await leader.events.publish({ id: "b", topic: "t", payload: "due", at: clock.now() });
  await leader.series("db").query("CREATE DATABASE db");
  await leader.series("db").write("m,host=a v=1 1\nm,host=b v=2 2");
  await leader.users.change("ann", ["on", "+@all"], names);
  await catchUp();
  engine.refresh();
  assert.equal(String(await engine.keys.get("k")), "1");
  assert.equal(String(await engine.namespace("team").keys.get("k")), "2");
  assert.equal(await rowCount(engine), 2);
  assert.equal(engine.users.find("ann")?.access.state.isOn, true);
  const { eventsPending, eventsReady, logHeadIndex } = await engine.stats();
  assert.deepEqual([eventsPending, eventsReady], [1, 1]);
  assert.equal(logHeadIndex, (await leader.stats()).logHeadIndex);

  // Repeat with more data than fits in memory.
  await leader.users.delete(["ann"]);
  const lines = Array.from({ length: 3_000 }, (_, at) => `m,host=h${at % 50} v=${at} ${at + 10}`);
  await leader.series("db").write(lines.join("\n"));
  await leader.keys.delete("k");
  await catchUp();
  // The pause between two refreshes is twenty times as long as the last one took.
  await until(async () => {
    engine.refresh();
    return (await rowCount(engine)) !== 2 && engine.users.find("ann") === undefined;
  });
  assert.equal(await rowCount(engine), 3_002);
  assert.equal(await engine.keys.get("k"), undefined);
  assert.equal(engine.users.find("ann"), undefined);

  await assert.rejects(engine.keys.set("k", "3"), { code: "UNAVAILABLE" });
  await assert.rejects(engine.series("db").write("m v=1"), { code: "UNAVAILABLE" });
  await assert.rejects(engine.series("db").query("CREATE DATABASE x"), { code: "UNAVAILABLE" });
  const event = { id: "c", topic: "t", payload: "x", at: clock.now() };
  await assert.rejects(engine.events.publish(event), { code: "UNAVAILABLE" });
  assert.deepEqual(warnings, []);
  await engine.close();
  await leader.close();
});

test("neither an idle follower nor its idle cursor keeps an old snapshot", async (t) => {
  const clock = new RealClock();
  const { engine: leader, log } = await memoryEngine(clock);
  const base = openMemoryTree();
  const follower = new FollowerLogApplier({ replica: openReplica(base, 1e9), clock });
  leader.shardParts.shard.holdLog(() => logIndex(1));
  const catchUp = async (): Promise<void> => {
    for await (const record of log.read(logIndex(follower.index + 1))) follower.apply(record);
    await follower.flush();
  };
  const documents = Array.from({ length: 500 }, (_, _id) => ({ _id, text: "x".repeat(1_000) }));
  await leader.bucket("b").insertMany(documents);
  const large = Array.from({ length: 5 }, (_, n) => `k${n}`);
  for (const name of large) await leader.keys.set(name, Buffer.alloc(REFRESH_PINNED_BYTES / 4));
  await catchUp();
  const random = new SeededRandom(1);
  const disk = new SimulatedDisk(random);
  await disk.makeDirectory("data");
  const deps = { settings: resolveEngineSettings({}), warn: assert.fail };
  const spillFiles = await SpillFileManager.open("data", { ...deps, disk });
  const engine = Engine.follow({
    ...deps,
    rows: follower,
    base,
    clock,
    random,
    spillFiles,
    metrics: noMetrics,
  });
  t.after(() => Promise.all([engine.close(), leader.close()]));
  const cursor = await engine.documents.find(engine.openSession().context, { bucket: "b" });
  await cursor.next(10, 1e6);

  await leader.bucket("b").deleteMany({});
  await leader.keys.delete(...large);
  await catchUp();
  await until(() => base.stats().bytesOnDisk < REFRESH_PINNED_BYTES);
  assert.deepEqual(await drainCursor(cursor), documents.slice(10));
});
