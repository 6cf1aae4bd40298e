import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import { createEventInEachState } from "../../../test/support/events-in-states.ts";
import type { MonitoringSession } from "./monitoring-session.ts";
import { TimeBudget } from "./budget.ts";

const topic = "t";
const names = { isCommand: () => true, isCategory: () => true };
const monitorOf = ({ engine }: EngineFixture): MonitoringSession => engine.monitors.of("global");
const sum = (counts: readonly number[] = []): number => counts.reduce((a, b) => a + b, 0);

test("a group's status has its waiting and in-flight events and the oldest one's age", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("later", T0 + 3_600_000);
  await db.publish("first");
  await db.advance(1000);
  await db.publishRange(0, 3);
  const inbox = await db.subscribe({ credits: 1, subscriptionId: "m" });
  const standing = async () => (await monitorOf(db).groups([{ topic, group: "g" }]))[0];
  const { waiting, out, oldestDueAt, members } = (await standing()) ?? {};
  assert.deepEqual([waiting, out, oldestDueAt], [3, 1, T0]);
  assert.deepEqual(
    members?.map((each) => [each.id, each.protocol, each.credits]),
    [["m", "library", 0]],
  );
  await inbox.nack(inbox.take()[0], "no");
  assert.deepEqual([(await standing())?.retrying, (await standing())?.oldestDueAt], [1, T0]);
  await db.events.cancel({ topic, ids: ["first"] });
  assert.equal((await standing())?.oldestDueAt, T0 + 1000);
  for (let left = 3; left > 0; left--) await inbox.ackAll();
  const last = await standing();
  assert.deepEqual([last?.waiting, last?.oldestDueAt, last?.lastAckAt], [0, undefined, T0 + 1000]);
  assert.deepEqual(last?.totals, { acknowledged: 3, failed: 1, died: 0 });
});

test("a group's status says when an exhausted rate allows the next start", async (t) => {
  const db = await EngineFixture.start(t);
  const limit = (events: number) => {
    return db.events.limitGroup("g", topic, { rate: { events, perMs: 100_000 } });
  };
  const next = async () => (await monitorOf(db).groups([{ topic, group: "g" }]))[0]?.nextStartAt;
  await limit(2);
  const inbox = await db.subscribe();
  await db.publish("a");
  await db.advance(5000);
  assert.equal(await next(), undefined);
  await inbox.ackAll();
  await db.publish("b");
  await db.publish("c");
  await inbox.ackAll();
  // A start counts for up to a hundredth longer than the period.
  assert.equal(await next(), T0 + 101_000);
  await limit(1);
  assert.equal(await next(), T0 + 106_000);
  await db.advance(100_999);
  assert.deepEqual(inbox.ids, []);
  await db.advance(1);
  assert.deepEqual(inbox.ids, ["c"]);
});

test("in a topic without groups, all fired events wait, except cancelled ones", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("gone");
  await db.publish("b", T0 + 10);
  await db.publish("c", T0 + 500);
  await db.advance(20);
  await db.events.cancel({ topic, ids: ["gone"] });
  const [standing] = await monitorOf(db).topics([topic]);
  assert.deepEqual([standing?.oldestDueAt, standing?.nextDueAt], [T0 + 10, T0 + 500]);
});

test("the timeline has each event once", async (t) => {
  const { db } = await createEventInEachState(t);
  const axis = { from: T0 - 1000, to: T0 + 199_000, bins: 2, scale: "linear", limit: 9 } as const;
  const { edges, topics } = await monitorOf(db).timeline(axis);
  assert.deepEqual(edges, [T0 - 1000, T0 + 99_000, T0 + 199_000]);
  const counts = { due: [0, 1], waiting: [3, 0], done: [1, 0], dead: [1, 0] };
  assert.deepEqual(topics, [{ topic, ...counts, exact: true }]);
});

test("the timeline is exact near now though it keeps minutes, and follows changes", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 3 } });
  const count = 52_000;
  const events = Array.from({ length: count }, (_, k) => db.event(`e${k}`, T0 + 1 + k * 2000));
  await db.events.publishBatch(events);
  const axis = { topic, from: T0, to: T0 + 30_000, bins: 3, scale: "linear", limit: 1 } as const;
  const due = async (more = {}) => (await monitorOf(db).timeline({ ...axis, ...more })).topics[0];
  assert.deepEqual([(await due())?.due, (await due())?.exact], [[5, 5, 5], true]);
  await db.events.reschedule({ topic, ids: ["e9000"] }, T0 + 25_000);
  await db.events.cancel({ topic, ids: ["e6"] });
  await db.advance(5000);
  assert.deepEqual(
    [(await due())?.due, (await due())?.waiting],
    [
      [2, 4, 6],
      [3, 0, 0],
    ],
  );
  assert.equal(sum((await due({ to: T0 + 864e6, bins: 80, scale: "log" }))?.due), count - 4);
});

test("a timeline of many topics comes in pages", async (t) => {
  const db = await EngineFixture.start(t);
  for (const name of ["a", "b"]) await db.publish("x", T0 + 5, { topic: name });
  const axis = { from: T0, to: T0 + 10, bins: 1, scale: "linear", limit: 2 } as const;
  const first = await monitorOf(db).timeline(axis);
  const second = await monitorOf(db).timeline({ ...axis, after: first.next });
  const pages = [first, second].map(({ topics, next }) => [topics.map((each) => each.topic), next]);
  assert.deepEqual(pages, [
    [["a", "b"], "b"],
    [["t"], undefined],
  ]);
});

test("a search looks at ids, tags and payloads, in all topics and any letter case", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("Ann-1", T0, { topic: "a", payload: "Grüße" });
  await db.publish("bob-1", T0 + 5, { payload: "x", meta: { to: "ANN", secret: "y" } });
  const ids = async (query: object) =>
    (await monitorOf(db).search(query)).items.map(({ id }) => id);
  assert.deepEqual(await ids({ text: "ann" }), ["Ann-1", "bob-1"]);
  assert.deepEqual(await ids({ text: "GRÜ" }), ["Ann-1"]);
  assert.deepEqual(await ids({ text: "secret" }), []);
  assert.deepEqual(await ids({ prefix: "bob", meta: { to: "ANN" } }), ["bob-1"]);
  assert.deepEqual(await ids({ id: "bob-1" }), ["bob-1"]);
  assert.deepEqual(await ids({ id: "bob-1", states: ["ready"] }), []);
  await assert.rejects(ids({ topic: "none" }), { code: "NOT_FOUND" });
  await assert.rejects(ids({ topic, group: "none" }), { code: "NOT_FOUND" });
  for (const after of ["x", "W10", Buffer.from('["t",0,[1,2]]').toString("base64url")]) {
    await assert.rejects(ids({ after }), /Page token must be/);
  }
});

test("a search that times out says so, and resumes where it stopped", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 20_000, T0 + 5);
  let now = db.clock.monotonic();
  t.mock.method(db.clock, "monotonic", () => (now += 150));
  const pages = [await monitorOf(db).search({ text: "of e19999" })];
  for (let after = pages[0]?.next; after !== undefined; after = pages.at(-1)?.next) {
    pages.push(await monitorOf(db).search({ text: "of e19999", after }));
  }
  assert.ok(pages.length > 1);
  assert.deepEqual(pages.map(({ complete }) => complete).lastIndexOf(false), pages.length - 2);
  assert.equal(sum(pages.map(({ scanned }) => scanned)), 20_000);
  assert.deepEqual(
    pages.flatMap(({ items }) => items.map(({ id }) => id)),
    ["e19999"],
  );
});

test("a search by due time finds what fired late, after a time without a server", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("late", T0 + 10);
  await db.kill(3_600_000);
  await db.advance(100);
  for (const order of ["oldest", "newest"] as const) {
    const { items } = await monitorOf(db).search({ from: T0, to: T0 + 20, order });
    assert.deepEqual(
      items.map(({ id, state }) => [id, state]),
      [["late", "ready"]],
    );
  }
});

test("rates are recorded while something happens, and read by topic and group", async (t) => {
  const db = await EngineFixture.start(t);
  db.engine.monitors.recordRates(10_000);
  const tick = async (): Promise<void> => {
    await db.advance(10_000);
    for (let turn = 0; turn < 10; turn++) await db.waitForIdle();
  };
  const series = db.engine.series("_server");
  await tick();
  await assert.rejects(series.query("SELECT * FROM topics"), { code: "NOT_FOUND" });
  await db.publishRange(0, 30);
  const inbox = await db.subscribe({ credits: 10 });
  await inbox.ackAll();
  await tick();
  await tick();
  const query = { from: T0, to: db.now, bins: 3 };
  const rates = await monitorOf(db).rates({ ...query, topic, group: "g" });
  assert.deepEqual([rates.from, rates.stepMs], [T0, 10_000]);
  assert.deepEqual(
    [rates.published, rates.acknowledged],
    [
      [0, 3, 0],
      [0, 1, 0],
    ],
  );
  assert.deepEqual(
    [rates.waiting, rates.out, rates.age],
    [
      [0, 10, 10],
      [0, 10, 10],
      [0, 10, 20],
    ],
  );
  assert.deepEqual((await monitorOf(db).rates({ ...query, bins: 1 })).published, [1]);
  const [lag] = await series.query("SELECT max(age) FROM _server..lag");
  assert.equal(lag?.rows[0]?.["max"], 20);
  assert.deepEqual((await series.query("SHOW DATABASES"))[0]?.rows ?? [], []);
});

test("a viewer sees its own topics, and changes only tasks that it could start", async (t) => {
  const db = await EngineFixture.start(t);
  for (const name of ["mine", "other"]) await db.publish("x", T0 + 9000, { topic: name });
  await db.engine.users.change("ann", ["on", "nopass", "+@read", "~mine"], names);
  const ann = db.engine.monitors.of("global", db.engine.users.find("ann"));
  const ids = [];
  for (const name of ["mine", "other"]) {
    const task = { action: "cancel", filter: { topic: name }, at: T0 + 5000 } as const;
    ids.push((await monitorOf(db).startTask(task)).id);
  }
  assert.deepEqual(
    (await ann.search({})).items.map((each) => each.topic),
    ["mine"],
  );
  assert.deepEqual(
    (await ann.tasks()).map(({ id }) => id),
    ids.slice(0, 1),
  );
  await assert.rejects(ann.setTaskState(ids[0] as number, "stopped"), {
    code: "PERMISSION_DENIED",
  });
  await assert.rejects(ann.task(ids[1] as number), { code: "NOT_FOUND" });
});

test("a timeline can pause between long partitions, and counts what arrives meanwhile", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 2 } });
  await db.events.publishBatch(Array.from({ length: 2400 }, (_, n) => db.event(`e${n}`)));
  await db.waitForIdle();
  const axis = { topic: "t", limit: 1, from: db.now - 1000, to: db.now + 1000, bins: 1 };
  const waiting = async () => {
    return (await monitorOf(db).timeline({ ...axis, scale: "linear" })).topics[0]?.waiting;
  };
  assert.deepEqual(await waiting(), [2400]);
  let pauses = 0;
  t.mock.method(TimeBudget.prototype, "mayContinue", async () => {
    await db.events.publish(db.event(`late${pauses++}`));
    await db.waitForIdle();
    return true;
  });
  assert.deepEqual(await waiting(), [2402]);
});
