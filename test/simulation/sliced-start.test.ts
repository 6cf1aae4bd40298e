/** A shard loads its state in slices, and does nothing else until the whole engine exists. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { topicRef } from "../../src/models/events/messages/topic-ref.ts";
import { TopicLifecycle } from "../../src/models/events/topic-lifecycle.ts";
import { EngineFixture, waitForIdle } from "../support/engine-fixture.ts";
import { liveMemory } from "../support/live-memory.ts";

const MINUTE_MS = 60_000;
const names = (count: number): string[] => Array.from({ length: count }, (_, n) => `n${n}`);

/** Restarts the database. In each of its pauses, time passes and the log's head is noted. */
async function restartWithPauses(fixture: EngineFixture, downMs = 0): Promise<number[]> {
  const { engine, clock, log } = fixture;
  const state = { isDone: false };
  const restarted = fixture.restart(downMs).finally(() => (state.isDone = true));
  const heads: number[] = [];
  while (!state.isDone) {
    if (fixture.clock !== clock && fixture.engine === engine) {
      heads.push(log.head);
      void fixture.clock.advance(1);
    }
    await waitForIdle(1);
  }
  await restarted;
  return heads;
}

async function pausesOfStart(t: TestContext, fill: (fixture: EngineFixture) => Promise<unknown>) {
  const fixture = await EngineFixture.start(t);
  const before = (await restartWithPauses(fixture)).length;
  await fill(fixture);
  return { fixture, pauses: (await restartWithPauses(fixture)).length - before };
}

test("a start pauses among many topics", async (t) => {
  const { fixture, pauses } = await pausesOfStart(t, ({ events }) =>
    Promise.all(names(400).map((topic) => events.createGroup("g", topic))),
  );
  assert.ok(pauses >= 10, `${pauses} pauses`);
  assert.equal((await fixture.events.listGroups("n399")).length, 1);
});

test("the last step of a start leaves out the groups without limits and leases", async (t) => {
  const fixture = await EngineFixture.start(t);
  await Promise.all(names(20).map((topic) => fixture.events.createGroup("g", topic)));
  await fixture.events.limitGroup("g", "n7", { concurrency: 1 });
  const starts = t.mock.method(TopicLifecycle.prototype, "startGroup");
  await fixture.restart();
  assert.deepEqual(
    starts.mock.calls.map((call) => call.arguments[0].topic.name),
    ["n7"],
  );
});

test("a start pauses among many buckets", async (t) => {
  const { fixture, pauses } = await pausesOfStart(t, ({ engine }) => {
    const db = createLibraryDatabase(engine);
    return Promise.all(names(9_000).map((name) => db.bucket(name).insertOne({ _id: 1 })));
  });
  assert.ok(pauses >= 1, `${pauses} pauses`);
  assert.equal(await createLibraryDatabase(fixture.engine).bucket("n8999").countDocuments({}), 1);
});

test("a start pauses among many measurements", async (t) => {
  const { fixture, pauses } = await pausesOfStart(t, async ({ engine }) => {
    await engine.series("db").query("CREATE DATABASE db");
    await engine.series("db").write(
      names(12_000)
        .map((name) => `${name} v=1`)
        .join("\n"),
    );
  });
  assert.ok(pauses >= 2, `${pauses} pauses`);
  const [series] = await fixture.engine.series("db").query("SELECT v FROM n11999");
  assert.equal(series?.rows.length, 1);
});

test("events and schedules that are due wait for the end of the start", async (t) => {
  const fixture = await EngineFixture.start(t);
  const { events, now } = fixture;
  await fixture.publish("due", now + 10);
  await events.schedule({ topic: "t", name: "s", cron: "* * * * *", payload: "x" });
  await Promise.all(names(400).map((topic) => events.createGroup("g", topic)));
  const heads = await restartWithPauses(fixture, MINUTE_MS);
  assert.ok(heads.length >= 10, `${heads.length} pauses`);
  assert.equal(new Set(heads).size, 1);
  await fixture.advance(1);
  const inbox = await fixture.subscribe({ from: "earliest" });
  assert.equal(inbox.ids.length, 2);
  assert.ok(inbox.ids.includes("due"));
});

test("a topic that was loaded at the start is freed when it is deleted", async (t) => {
  const fixture = await EngineFixture.start(t);
  await fixture.events.createGroup("g", "old");
  await fixture.events.limitGroup("g", "old", { concurrency: 1 });
  await fixture.restart();
  const { catalog } = fixture.engine.shardParts.topics.model;
  const topic = new WeakRef(must(catalog.find(topicRef(0, "old"))));
  await fixture.events.deleteTopic("old");
  await fixture.advance(MINUTE_MS);
  await liveMemory();
  assert.equal(topic.deref()?.name, undefined);
});
