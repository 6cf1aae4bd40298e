import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import type { BulkTaskRequest } from "./bulk-task.ts";

const topic = "t";
const HOUR_MS = 3_600_000;
const monitorOf = ({ engine }: EngineFixture) => engine.monitors.of("global");

/** Advances the clock in small steps, as a rate-limited task requires. */
async function pass(db: EngineFixture, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 100) await db.advance(100);
}

/** Makes e0 … e29 dead letters. Every third one has a different error. */
async function withDeadLetters(t: TestContext): Promise<EngineFixture> {
  const db = await EngineFixture.start(t, { topic: { maxAttempts: 1 } });
  await db.publishRange(0, 30);
  const inbox = await db.subscribe();
  for (const [at, event] of inbox.take().entries()) {
    await inbox.nack(event, at % 3 === 0 ? `No user ${at}` : `SMTP 421 from 10.0.0.${at}`);
  }
  await inbox.close();
  return db;
}

test("a dry run counts, and changes nothing", async (t) => {
  const db = await withDeadLetters(t);
  const filter = { topic, error: "SMTP*" };
  const task = await monitorOf(db).startTask({
    action: "purge",
    filter,
    dryRun: true,
    perSecond: 1,
  });
  assert.deepEqual(
    [task.state, task.matched, task.sample.slice(0, 3)],
    ["done", 20, ["e1", "e2", "e4"]],
  );
  const { errors } = await monitorOf(db).deadErrors({});
  const counts = errors.map(({ pattern, count }) => [pattern, count]);
  assert.deepEqual(counts, [
    ["SMTP 421 from *", 20],
    ["No user *", 10],
  ]);
  assert.deepEqual(await monitorOf(db).tasks(), []);
});

test("a task starts on time, keeps its rate, pauses, and resumes after a kill", async (t) => {
  const db = await withDeadLetters(t);
  const filter = { topic, group: "g", pattern: "SMTP 421 from *" };
  const { id } = await monitorOf(db).startTask({
    action: "retry",
    filter,
    at: T0 + 1000,
    perSecond: 10,
  });
  const matched = async (): Promise<number> => (await monitorOf(db).task(id)).matched;
  await pass(db, 900);
  assert.equal(await matched(), 0);
  await pass(db, 500);
  assert.equal(await matched(), 5);
  await monitorOf(db).setTaskState(id, "paused");
  await db.kill();
  await pass(db, 500);
  assert.equal(await matched(), 5);
  await monitorOf(db).setTaskState(id, "running");
  await pass(db, 300);
  await db.kill();
  await pass(db, 2000);
  assert.deepEqual([(await monitorOf(db).task(id)).state, await matched()], ["done", 20]);
  assert.equal(new Set((await db.subscribe()).ids).size, 20);
});

test("dead letters that fail again are not retried twice by one task", async (t) => {
  const db = await withDeadLetters(t);
  const inbox = await db.subscribe();
  await db.advance(1);
  const { id } = await monitorOf(db).startTask({
    action: "retry",
    filter: { topic },
    perSecond: 100,
  });
  for (let round = 0; round < 10; round++) {
    await db.advance(100);
    await inbox.nackAll("again");
  }
  const { state, matched } = await monitorOf(db).task(id);
  assert.deepEqual([state, matched], ["done", 30]);
});

for (const [name, at] of [
  ["later", T0 + 2 * HOUR_MS],
  ["now", T0 + 5],
] as const) {
  test(`a task moves each event once: to ${name}`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { partitions: 2 } });
    await db.publishRange(0, 700);
    await db.publishRange(700, 1500, T0 + HOUR_MS);
    await db.advance(5);
    const filter = { topic, to: T0 + 9 * HOUR_MS };
    const task = await monitorOf(db).startTask({ action: "move", filter, at });
    assert.deepEqual([task.state, task.matched], ["done", 1500]);
    const { items } = await monitorOf(db).search({ limit: 10_000 });
    assert.deepEqual([items.length, new Set(items.map((each) => each.at))], [1500, new Set([at])]);
  });
}

test("a task ends at its limit, when it is stopped, and with its topic", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 50, T0 + HOUR_MS);
  const start = (more: Partial<BulkTaskRequest>) => {
    return monitorOf(db).startTask({ action: "cancel", filter: { topic }, ...more });
  };
  assert.equal((await start({ limit: 3 })).matched, 3);
  const slow = await start({ perSecond: 1 });
  await monitorOf(db).setTaskState(slow.id, "stopped");
  await pass(db, 2000);
  assert.equal((await db.events.listTopics())[0]?.pending, 46);
  await start({ perSecond: 1 });
  await db.events.deleteTopic(topic);
  await pass(db, 1100);
  const ends = (await monitorOf(db).tasks()).map(({ state, error }) => [state, error]);
  assert.deepEqual(ends, [
    ["failed", "Topic t was deleted"],
    ["stopped", undefined],
    ["done", undefined],
  ]);
});

test("a step that is lost with its record is taken again", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 5, T0 + HOUR_MS);
  const { id } = await monitorOf(db).startTask({
    action: "cancel",
    filter: { topic },
    perSecond: 10,
  });
  db.failAppend();
  await pass(db, 3000);
  const { state, matched } = await monitorOf(db).task(id);
  assert.deepEqual([state, matched, (await db.events.listTopics())[0]?.pending], ["done", 5, 0]);
});

test("a task whose filter does not suit its action is refused", async (t) => {
  const db = await EngineFixture.start(t);
  const wrong: readonly (readonly [BulkTaskRequest, RegExp])[] = [
    [{ action: "retry", filter: { topic, states: ["pending"] } }, /filter.state "pending"/],
    [{ action: "cancel", filter: { topic, error: "x" } }, /filter.error/],
    [{ action: "move", filter: { topic } }, /Invalid at/],
    [{ action: "cancel", filter: { topic, from: 9, to: 9 } }, /Invalid to 9/],
  ];
  for (const [request, message] of wrong)
    await assert.rejects(monitorOf(db).startTask(request), message);
});

test("a task tied to its dry run ignores events that arrived since", async (t) => {
  const db = await EngineFixture.start(t);
  const publish = (id: string) => db.events.publish({ topic, id, at: T0 + HOUR_MS, payload: "x" });
  await publish("counted");
  const request = { action: "cancel", filter: { topic } } as const;
  const { createdAt: asOf } = await monitorOf(db).startTask({ ...request, dryRun: true });
  await db.advance(10);
  await publish("new");
  assert.deepEqual((await monitorOf(db).startTask({ ...request, asOf })).sample, ["counted"]);
  assert.deepEqual(
    (await db.events.listPending({ topic })).items.map(({ id }) => id),
    ["new"],
  );
});
