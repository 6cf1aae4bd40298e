import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openLimitsTestEngine } from "../../../test/support/limited-engine.ts";
import { until } from "../../../test/support/until.ts";
import type { LimitValues } from "./limit-names.ts";

const refused = { code: "LIMIT_EXCEEDED" };
const kb = "x".repeat(1_000);

async function setUp(t: TestContext) {
  const { engine, time } = await openLimitsTestEngine();
  t.after(() => engine.close());
  const { limits } = engine;
  await engine.namespaces.create("team.a");
  return {
    engine,
    time,
    team: engine.namespace("team"),
    below: engine.namespace("team.a"),
    limit: (values: LimitValues) => limits.set({ kind: "namespaces", name: "team" }, values),
    used: (): number => limits.list()[0]?.used ?? assert.fail(),
  };
}

function later(id: string) {
  return { topic: "t", id, in: 3_600_000, payload: kb };
}

test("a storage quota rejects additions to any model, but never deletions", async (t) => {
  const { engine, team, below, limit, used } = await setUp(t);
  await team.keys.set("k", kb);
  await below.keys.hash.set("h", { a: kb, b: "1" });
  await team.zmap.set("z", kb);
  await below.bucket("b").insert({ _id: 1, text: kb });
  await team.events.publishBatch([later("later"), { ...later("due"), in: 0 }]);
  const schedule = { topic: "t", name: "s", cron: "0 0 1 1 *", payload: "x" };
  await team.events.schedule(schedule);
  await limit({ storageBytes: 1 });
  assert.ok(used() > 6_200 && used() < 6_600, String(used()));
  const adding = [
    () => team.keys.set("k", `${kb}x`),
    () => below.keys.hash.set("h", { c: "1" }),
    () => below.zmap.set("y", ""),
    () => team.bucket("new").insert({}),
    () => below.bucket("b").updateOne({ _id: 1 }, { $set: { more: 1 } }),
    () => below.bucket("b").createIndex({ text: 1 }),
    () => below.events.publish(later("new")),
    () => team.events.runSchedule("t", "s"),
    () => team.events.schedule({ ...schedule, name: "more" }),
    () => engine.transact((tx) => [tx.keys().set("free", "1"), tx.keys("team").set("n", "1")]),
  ];
  const before = used();
  for (const add of adding) await assert.rejects(add(), refused, String(add));
  // Declaring a schedule again adds nothing.
  await team.events.schedule(schedule);
  assert.deepEqual([used(), await engine.keys.exists("free")], [before, 0]);
  await engine.keys.set("elsewhere", kb);

  await team.keys.set("k", "short");
  await team.keys.expire("k", 1_000_000);
  await below.keys.hash.delete("h", "a");
  await below.bucket("b").updateOne({ _id: 1 }, { $set: { text: "" } });
  assert.equal((await team.events.publish(later("later"))).duplicate, true);
  assert.equal(await team.events.cancel({ topic: "t", ids: ["later"] }), 1);
  for await (const event of team.events.subscribe({ topic: "t", group: "g" })) {
    await event.ack();
    break;
  }
  await Promise.all([team.keys.delete("k"), below.keys.delete("h"), team.zmap.delete("z")]);
  await below.bucket("b").drop();
  await team.events.deleteTopic("t");
  assert.equal(used(), 0);
});

test("a storage quota is never exceeded, and a deletion frees space immediately", async (t) => {
  const { team, limit, used } = await setUp(t);
  await limit({ storageBytes: 3_500 });
  const results = await Promise.allSettled([..."abcd"].map((key) => team.keys.set(key, kb)));
  assert.equal(results.filter(({ status }) => status === "fulfilled").length, 3);
  await assert.rejects(team.events.publish(later("e")), refused);
  await team.keys.delete("a");
  await team.events.publish(later("e"));
  assert.ok(used() <= 3_500);
});

test("moved or removed data counts at its current path until it is purged", async (t) => {
  const { engine, limit, used } = await setUp(t);
  await limit({ storageBytes: 1_500 });
  await engine.namespaces.create("outside");
  await engine.namespace("outside").keys.set("k", kb);
  await engine.namespaces.move("outside", "team.in");
  await assert.rejects(engine.namespace("team.in").keys.set("more", kb), refused);
  await engine.namespaces.remove("team.in");
  await engine.namespaces.create("team.new.below");
  await assert.rejects(engine.namespace("team.new.below").keys.set("k", kb), refused);
  await engine.namespaces.purge("team.in");
  assert.equal(used(), 0);
  await engine.namespace("team.new.below").keys.set("k", kb);
});

test("a namespace with many rows is measured in the background", async (t) => {
  const { engine, team, limit, used } = await setUp(t);
  await engine.transact((tx) => {
    for (let n = 1_000; n < 4_500; n++) tx.zmap("team").set(String(n), "1");
  });
  await limit({ storageBytes: 35_000 });
  await until(() => used() === 35_000);
  await assert.rejects(team.zmap.set("more", ""), refused);
  await team.zmap.deleteRange({ begin: "2" });
  await until(() => used() === 10_000);
});

test("a quota of pending events counts those that are not due", async (t) => {
  const { team, below, limit, used } = await setUp(t);
  await team.events.publish(later("a"));
  await limit({ pendingEvents: 2 });
  await assert.rejects(below.events.publishBatch([later("b"), later("c")]), refused);
  await below.events.publish(later("b"));
  await assert.rejects(team.events.publish(later("c")), refused);
  await team.events.publish({ ...later("due"), in: 0 });
  await team.events.publish(later("a"), { replace: true });
  assert.equal(used(), 2);
  await below.events.cancel({ topic: "t", ids: ["b"] });
  await team.events.publish(later("c"));
});

test("quotas of a database refuse new series, and points once it is full", async (t) => {
  const { engine, time, used } = await setUp(t);
  const d = engine.series("d");
  const e = engine.series("e");
  await d.query("CREATE DATABASE d; CREATE DATABASE e");
  await engine.limits.set({ kind: "databases", name: "d" }, { storageBytes: 1_000, series: 2 });
  const lines = Buffer.from(["a", "b", "c"].map((tag) => `m,t=${tag} v="${kb}"`).join("\n"));
  const { message } = await engine.seriesWrites.write({ database: "d", lines });
  assert.equal(message, "partial write: max-series-per-database limit exceeded: (2) dropped=1");
  assert.equal((await engine.seriesWrites.write({ database: "e", lines })).stored, 3);
  const measured = (isSo: (bytes: number) => boolean) =>
    until(() => {
      time.ms += 1_000;
      return isSo(used());
    });
  await measured((bytes) => bytes > 2_000);
  assert.deepEqual(
    engine.limits.list().map((each) => each.refused),
    [0, 1],
  );
  assert.throws(() => engine.limits.admitPoints({}, "d", lines), refused);
  await assert.rejects(e.query("SELECT v INTO d..copy FROM m"), /Limit of database d exceeded/);
  await d.query("DELETE FROM m");
  await measured((bytes) => bytes === 0);
  engine.limits.admitPoints({}, "d", lines);
});

test("a quota of pending events refuses to move due events to a later time", async (t) => {
  const { engine, team, limit, used } = await setUp(t);
  const { events } = team;
  await events.createGroup("g", "t");
  await events.publishBatch(["a", "b", "c"].map((id) => ({ topic: "t", id, at: 1, payload: kb })));
  await limit({ pendingEvents: 1, storageBytes: 1 });
  const at = Date.now() + 3_600_000;
  const move = (ids: string[], to = at) => events.rescheduleEvents({ topic: "t", ids }, to);
  await assert.rejects(move(["a", "b"]), refused);
  const monitor = engine.monitors.of("team");
  const { id } = await monitor.startTask({ action: "move", filter: { topic: "t" }, at });
  await until(async () => (await monitor.task(id)).state !== "running");
  assert.match((await monitor.task(id)).error ?? "", /at most 1 pending events/);
  const ready = await monitor.search({ topic: "t", states: ["ready"] });
  assert.deepEqual([used(), ready.items.length], [0, 3]);

  // Changes that add no pending event are accepted.
  const moves = [await move(["a"]), await move(["a"], at + 1), await move(["b"], 1)];
  assert.deepEqual([used(), moves.map(({ changed }) => changed)], [1, [1, 1, 1]]);
  await assert.rejects(move(["c"]), refused);
});

test("a quota of storage counts collections, and lets them shrink", async (t) => {
  const { team, limit, used } = await setUp(t);
  const { list, sets, sorted } = team.keys;
  const adding = (text: string) => [
    () => list.push("list", text),
    () => sets.add("set", text),
    () => sorted.add("zset", { member: text, score: 1 }),
  ];
  await limit({ storageBytes: 1e6 });
  const empty = used();
  for (const add of ["a", "b", kb].flatMap(adding)) await add();
  assert.ok(used() - empty > 4_000 && used() - empty < 4_600, String(used()));
  await limit({ storageBytes: 1 });
  for (const add of adding("more")) await assert.rejects(add(), refused);
  await Promise.all([list.remove("list", "b"), sets.delete("set", "a"), sorted.popMin("zset")]);
  await team.keys.delete("list", "set", "zset");
  await until(() => used() === empty);
});

test("the cancels of a transaction that fails make no room in a quota", async (t) => {
  const { engine } = await setUp(t);
  await engine.events.publishBatch(["a", "b", "c"].map(later));
  await engine.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents: 3 });
  const failing = engine.transact(({ events }) => {
    events.cancel({ topic: "t", ids: ["a", "b", "c"] });
    events.publish(later("d"));
    throw new Error("Rolled back");
  });
  await assert.rejects(failing, /Rolled back/);
  await assert.rejects(engine.events.publish(later("e")), refused);
});
