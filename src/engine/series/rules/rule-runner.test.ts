import assert from "node:assert/strict";
import { test } from "node:test";
import { T0 } from "../../../../test/support/engine-fixture.ts";
import { latch } from "../../../../test/support/library-database.ts";
import { alertEventsOf, hotRule, startRuleFixture } from "../../../../test/support/rule-fixture.ts";
import { until } from "../../../../test/support/until.ts";
import { CronosError } from "../../../base/errors.ts";
import { storedRulePrefixes } from "./rule-rows.ts";

const select =
  "SELECT v FROM (SELECT last(value) AS v FROM temp GROUP BY *) WHERE v > 30 GROUP BY *";

for (const query of [hotRule.query, select]) {
  test(`an alert is pending, fires once and resolves once: ${query}`, async (t) => {
    const { db, series, write, set, pass, published } = await startRuleFixture(t);
    await write(31);
    await write(31, "brief");
    const annotations = { text: "{{ $labels.room }} has {{ $value }}" };
    await set({ query, for: "3s", labels: { team: "{{ toUpper $labels.room }}" }, annotations });
    await pass(2);
    assert.equal((await series().rules.list())[0]?.pending, 2);
    assert.deepEqual(await published(), []);
    await write(32);
    await write(0, "brief");
    await pass(1);
    await write(33);
    const { head } = db.log;
    await pass(1);
    assert.equal(db.log.head, head, "an evaluation without a change of state writes nothing");
    const [alert] = await series().rules.alerts();
    assert.equal(alert?.value, 33);
    await write(0);
    await pass(3);
    const common = {
      alertId: alert.alertId,
      database: "db",
      rule: "Hot",
      labels: { alertname: "Hot", room: "a", team: "A" },
      annotations: { text: "a has 32" },
      value: 32,
      activeAt: T0,
      firedAt: T0 + 3000,
    };
    assert.deepEqual(await alertEventsOf(db.events), [
      { ...common, status: "firing" },
      { ...common, status: "resolved", resolvedAt: T0 + 5000 },
    ]);
  });
}

test("keep_firing_for bridges gaps, also across a crash", async (t) => {
  const { db, write, set, pass, published } = await startRuleFixture(t);
  await set({ keepFiringFor: "3s" });
  for (const value of [31, 0, 31, 0]) {
    await write(value);
    await pass(3);
  }
  await db.kill();
  assert.deepEqual(await published(), ["firing a"]);
  await pass(1);
  assert.deepEqual(await published(), ["firing a", "resolved a"]);
});

test("after downtime, writers get one interval, and missed evaluations are skipped", async (t) => {
  const { db, write, set, pass, published } = await startRuleFixture(t);
  await write(31);
  await set({ interval: "10s" });
  await db.restart(3_600_000);
  const queries = t.mock.method(db.engine.queries.promql, "evaluate");
  await set({ interval: "10s", query: "temp > 29" });
  await pass(9);
  await write(31);
  await pass(1);
  assert.deepEqual([await published(), queries.mock.callCount()], [["firing a"], 1]);
});

test("rules continue when the clock is set back", async (t) => {
  const { db, series, set, pass } = await startRuleFixture(t);
  await set({ query: "vector(1)", for: "2s" });
  db.clock.step(-3_600_000);
  await pass(3);
  assert.equal((await series().rules.list())[0]?.state, "firing");
});

test("a failing query is reported, and resolves nothing", async (t) => {
  const { db, series, write, set, pass, published, error } = await startRuleFixture(t);
  await write(31);
  await set();
  await series().write("other,room=a,n=1 value=1\nother,room=a,n=2 value=1");
  for (const [query, message] of [
    ["temp + on(room) other", /duplicate series/],
    ["SELECT value FROM missing.temp", /retention policy not found/],
    ["SELECT value FROM temp, other", /same labels/],
  ] as const) {
    await set({ query });
    await pass(2);
    assert.match(await error(), message);
  }
  assert.deepEqual([await published(), db.warnings.length], [["firing a"], 3]);
  assert.equal((await db.engine.stats()).standingQueriesFailing, 1);
});

test("a change of state that the disk refuses is made later, once", async (t) => {
  const { db, write, set, pass, published } = await startRuleFixture(t);
  await set();
  for (const [at, value] of [31, 0].entries()) {
    await write(value);
    db.failAppend(new CronosError("DISK_FULL", "The disk is full"));
    await pass(1);
    assert.equal((await published()).length, at);
    await pass(4);
  }
  assert.deepEqual(await published(), ["firing a", "resolved a"]);
});

test("a quota delays new alerts, but not resolutions", async (t) => {
  const { db, write, set, pass, published, error } = await startRuleFixture(t);
  const subject = { kind: "namespaces", name: "global" } as const;
  await write(31);
  await set();
  await db.engine.limits.set(subject, { storageBytes: 1 });
  await pass(2);
  await write(0);
  await write(31, "b");
  await pass(2);
  assert.match(await error(), /Limit of namespace global/);
  assert.deepEqual(await published(), ["firing a", "resolved a"]);
  await db.engine.limits.remove(subject);
  await pass(2);
  assert.deepEqual(await published(), ["firing a", "resolved a", "firing b"]);
});

test("a paused topic delivers the events when it resumes", async (t) => {
  const { db, write, set, pass } = await startRuleFixture(t);
  const inbox = await db.subscribe();
  await db.events.pauseTopic("t", true);
  await write(31);
  await set();
  await write(0);
  await pass(1);
  assert.equal(inbox.ids.length, 0);
  await db.events.pauseTopic("t", false);
  await pass(1);
  assert.match(inbox.ids.join(), /^(\w+)-firing,\1-resolved$/);
  assert.match(inbox.received.map(({ meta }) => meta["partition_key"]).join(), /^(\w+),\1$/);
});

test("a replaced rule keeps its alerts unless its labels change; a removed one resolves them", async (t) => {
  const { db, series, write, set, pass, published } = await startRuleFixture(t);
  await write(31);
  await set();
  await set({ query: "temp > 20", for: "1h" });
  assert.deepEqual(await published(), ["firing a"]);
  await set({ labels: { severity: "page" } });
  await series().rules.remove("Hot");
  await pass(2);
  assert.deepEqual(await published(), ["firing a", "removed a", "firing a", "removed a"]);
  assert.equal(new Set((await alertEventsOf(db.events)).map(({ alertId }) => alertId)).size, 2);
});

for (const statement of [
  "DROP RULES Hot ON db",
  "CREATE RULES Hot ON db TO TOPIC t AS 'groups: [{name: Hot, rules: [{alert: Hot, expr: none}]}]'",
  "DROP DATABASE db; CREATE DATABASE db",
]) {
  test(`a running evaluation publishes nothing after ${statement}`, async (t) => {
    const { db, series, write, pass, published } = await startRuleFixture(t);
    await write(31);
    const { promql } = db.engine.queries;
    const result = await promql.evaluate({ text: "temp", database: "db" });
    const gate = latch();
    const { mock } = t.mock.method(promql, "evaluate", () => gate.opened.then(() => result));
    await series().rules.set(hotRule);
    await until(() => mock.callCount() > 0);
    mock.restore();
    await series().query(statement);
    gate.open();
    await pass(2);
    assert.deepEqual([await published(), db.warnings], [[], []]);
  });
}

test("alerts survive renaming their database, and resolve when it is dropped", async (t) => {
  const { db, series, write, set, pass, published } = await startRuleFixture(t);
  await write(31);
  await set({ query: select });
  await series().query("ALTER DATABASE db RENAME TO home");
  await pass(2);
  const [rule] = await db.engine.series("home").rules.list();
  assert.deepEqual([rule?.state, rule?.error], ["firing", undefined]);
  await series().query("DROP DATABASE home");
  await db.kill();
  await pass(1);
  assert.deepEqual(await published(), ["firing a", "removed a"]);
  assert.deepEqual([...storedRulePrefixes(() => db.engine.durableRows.view)], []);
});

test("many alerts commit in slices, and a crash between two slices repeats none", async (t) => {
  const { db, series, set, pass, published } = await startRuleFixture(t);
  await set();
  await series().write(Array.from({ length: 250 }, (_, n) => `temp,room=${n} value=31`).join("\n"));
  const { shard } = db.engine.shardParts;
  const { mock } = t.mock.method(shard, "execute");
  mock.mockImplementationOnce(() => Promise.reject(new CronosError("IO", "Killed")), 1);
  await pass(1);
  assert.equal((await published()).length, 100);
  await db.kill();
  await pass(1);
  assert.equal((await series().rules.alerts()).length, 250);
  await series().rules.remove("Hot");
  await pass(1);
  const events = await published();
  assert.deepEqual([events.length, new Set(events).size], [500, 500]);
});

test("a result beyond the group's limit changes nothing", async (t) => {
  const { series, write, pass, published, error } = await startRuleFixture(t);
  await write(31);
  const file = "groups: [{name: g, interval: 1s, limit: 1, rules: [{alert: A, expr: temp}]}]";
  await series().rules.load("f", file, { topic: "t" });
  await pass(1);
  await write(31, "b");
  await pass(1);
  assert.equal(await error(), "Query exceeds the limit of 1 series");
  assert.deepEqual(await published(), ["firing a"]);
});

test("recording rules run in order at the offset time, and mark ended series stale", async (t) => {
  const { db, series, write, pass, published } = await startRuleFixture(t);
  const file = `groups:
  - name: g
    interval: 1s
    query_offset: 2s
    labels: { time: day }
    rules:
    - { record: "room:hot", expr: temp > 30 }
    - { record: "room:inf", expr: "room:hot / 0" }
    - { alert: A, expr: 'room:inf{time="day", room="a"} == Inf' }`;
  const recorded = async () => {
    const result = await db.engine.queries.promql.evaluate({ text: "room:inf", database: "db" });
    return "series" in result ? result.series.length : undefined;
  };
  await write(31);
  await write(31, "b");
  await series().rules.load("f", file, { topic: "t" });
  await pass(1);
  assert.equal(await recorded(), 0);
  await pass(1);
  assert.deepEqual([await recorded(), await published()], [2, ["firing a"]]);
  await write(0);
  await db.kill(1000);
  await pass(1);
  assert.deepEqual([await recorded(), await published()], [1, ["firing a", "resolved a"]]);
  await series().rules.remove("f");
  await pass(1);
  assert.equal(await recorded(), 0);
});

test("rules are refused while a node runs an earlier release", async (t) => {
  const { db, set } = await startRuleFixture(t);
  const nodeWithout = (name: string) => (name === "alertRules" ? "n2" : undefined);
  const { model } = db.engine.shardParts.topics;
  Object.assign(model, { capabilities: { ...model.capabilities, nodeWithout } });
  await assert.rejects(set(), { code: "OVERLOADED", message: /node n2 runs an earlier release/ });
});

test("set() names its own fields in errors", async (t) => {
  const { set } = await startRuleFixture(t);
  for (const field of ["query", "for", "keepFiringFor", "interval"]) {
    const message = new RegExp(`^Invalid rule "Hot", ${field}: `);
    await assert.rejects(set({ [field]: "a = 1" }), { code: "INVALID_ARGUMENT", message });
  }
});
