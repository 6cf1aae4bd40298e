/** An alert fires once and resolves once, and any kind of consumer can act on its events. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { defineJob, defineWorkflow } from "../../src/index.ts";
import type { AlertEvent } from "../../src/index.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { libraryLayouts, openLayout } from "../support/library-layouts.ts";
import { alertEventsOf, describeAlertEvent, hotRule } from "../support/rule-fixture.ts";
import { ShardedCluster } from "../support/sharded-cluster.ts";
import { TopicShards } from "../support/sharded-topics.ts";
import { seeds } from "../support/torture.ts";
import { until } from "../support/until.ts";
import { FakeWebhookReceiver, unrestrictedCaller, url } from "../support/webhook-fixture.ts";

const topics = ["hook", "job", "workflow.flow"];

for (const layout of libraryLayouts) {
  test(`a job, a workflow and a webhook act on an alert: ${layout}`, async (t) => {
    const { db, other, engine, settle } = await openLayout(t, layout, topics);
    const seen: string[] = [];
    const note = (alert: AlertEvent) => void seen.push(`${alert.rule} ${alert.status}`);
    const workflow = defineWorkflow("flow", async (flow, alert: AlertEvent) => {
      await flow.step("note", () => note(alert));
    });
    other.jobs.work(defineJob<AlertEvent>("job"), {}, note);
    other.workflows.work(workflow, {});
    const receiver = new FakeWebhookReceiver();
    engine.webhooks.start(receiver);
    await engine.webhooks.put(unrestrictedCaller, { topic: "hook", group: "g" }, { url });
    const series = db.series("db");
    await series.createDatabase();
    await series.write("temp,room=a value=31");
    for (const topic of topics) await series.rules.set({ ...hotRule, name: topic, topic });
    await until(() => settle().then(() => seen.length + receiver.posts.length >= 3));
    for (const { body } of receiver.posts) note(JSON.parse(JSON.parse(String(body)).payload));
    assert.deepEqual(seen.sort(), ["hook firing", "job firing", "workflow.flow firing"]);
    const [[rule], [alert]] = [await series.rules.list(), await series.rules.alerts()];
    assert.deepEqual([rule?.firing, alert?.value, alert?.labels["room"]], [1, 31, "a"]);
  });
}

for (const seed of seeds(1, 20)) {
  test(`each change is published once while shards crash and the topic moves, seed ${seed}`, async (t) => {
    const random = new SeededRandom(seed);
    const world = await TopicShards.start(t, { count: 2, seed });
    const series = () => world.all.engine(0).series("db");
    const published = async () => world.done(alertEventsOf(world.events));
    await world.create("t", 1);
    await world.done(series().createDatabase());
    await world.done(series().rules.set(hotRule));
    const expected: string[] = [];
    for (let round = 0; round < 6; round++) {
      await world.done(series().write(`temp,room=a value=${round % 2 === 0 ? 31 : 0}`));
      expected.push(round % 2 === 0 ? "firing a" : "resolved a");
      // The crash comes during the next evaluation, or the delivery of its event.
      await world.pass(1000 - (world.all.time.now() % 1000) + random.below(15));
      await world.all.restart(random.below(2));
      await until(() => world.pass(1000).then(async () => (await published()).length > round));
      if (round >= 3) await world.move("t", (round + 1) % 2);
    }
    assert.deepEqual((await published()).map(describeAlertEvent), expected);
  });
}

test("a rule sees what the previous rule recorded on other shards, and can use a divided topic", async (t) => {
  const world = await TopicShards.start(t);
  const series = world.all.engine(0).series("db");
  await world.divide("t", [1, 2]);
  await world.done(series.createDatabase());
  await world.done(series.write([..."abcdefgh"].map((c) => `temp,room=${c} value=1`).join("\n")));
  const rules = "[{record: copy, expr: temp}, {alert: A, expr: count(copy)}]";
  const file = `groups: [{name: g, interval: 1d, rules: ${rules}}]`;
  await world.done(series.rules.load("f", file, { topic: "t" }));
  await world.pass(3000);
  const values = (await world.done(alertEventsOf(world.events))).map(({ value }) => value);
  assert.deepEqual(values, [8]);
});

test("a new leader resolves the alert that its predecessor fired", async (t) => {
  const world = await ShardedCluster.start(t, { shards: 2 });
  const engine = () => must(world.leaderOf(0)?.serving).engine;
  await world.until(engine().series("db").createDatabase());
  await world.until(engine().series("db").write("temp,room=a value=31"));
  await world.until(engine().series("db").rules.set(hotRule));
  await world.time.advance(2000);
  must(world.leaderOf(0)).kill();
  await world.settled();
  await world.time.advance(2000);
  await world.until(engine().series("db").write("temp,room=a value=0"));
  await world.time.advance(3000);
  const events = await world.until(alertEventsOf(engine().events));
  assert.deepEqual(events.map(describeAlertEvent), ["firing a", "resolved a"]);
});
