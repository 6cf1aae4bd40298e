/** A task that cancels follows the events that others reschedule while it runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import { TaskMoves } from "../../models/events/changes/task-moves.ts";
import type { BulkTaskRequest } from "./bulk-task.ts";

const topic = "t";
const all = { topic, prefix: "" };
const HOUR_MS = 3_600_000;
const COUNT = 30;

/** Starts a task that cancels one event every 100 ms. */
async function startTask(t: TestContext, at: number, more: Partial<BulkTaskRequest> = {}) {
  const db = await EngineFixture.start(t, { topic: { partitions: 2 } });
  await db.events.createGroup("g", topic);
  await db.publishRange(0, COUNT, at);
  const monitor = () => db.engine.monitors.of("global");
  const request = { action: "cancel", filter: { topic }, perSecond: 10, ...more } as const;
  const { id } = await monitor().startTask(request);
  await db.advance(1);
  /** Returns the number of events that the task has cancelled, and of those that are left. */
  const finish = async (betweenSteps?: () => Promise<unknown>) => {
    for (let steps = 0; (await monitor().task(id)).state !== "done"; steps++) {
      assert.ok(steps < 2 * COUNT, "The task does not end");
      await betweenSteps?.();
      await db.advance(100);
    }
    return [(await monitor().task(id)).matched, await db.events.cancel(all)];
  };
  const setState = (state: "running" | "paused" | "stopped") => monitor().setTaskState(id, state);
  return { db, finish, monitor: monitor(), id, setState };
}

for (const [when, delayMs] of Object.entries({ later: HOUR_MS, now: 0 })) {
  test(`a task cancels due events that are rescheduled to ${when} before each step`, async (t) => {
    const { db, finish } = await startTask(t, T0);
    assert.deepEqual(await finish(() => db.events.reschedule(all, db.now + delayMs)), [COUNT, 0]);
  });
}

test("a task cancels due events that are rescheduled before its start", async (t) => {
  const { db, finish } = await startTask(t, T0, { at: T0 + 500 });
  await db.events.reschedule(all, T0 + HOUR_MS);
  assert.deepEqual(await finish(), [COUNT, 0]);
});

test("a task cancels pending events that move behind its scan, but not out of its range", async (t) => {
  const filter = { topic, to: T0 + 3 * HOUR_MS };
  const { db, finish } = await startTask(t, T0 + 2 * HOUR_MS, { filter });
  await db.events.reschedule(all, T0 + HOUR_MS);
  const left = await db.events.reschedule({ topic, prefix: "e2" }, T0 + 4 * HOUR_MS);
  assert.deepEqual(await finish(), [COUNT - left, left]);
});

test("a task spares later events and replacements, even if they are rescheduled", async (t) => {
  const { db, finish } = await startTask(t, T0, { at: T0 + 500 });
  await db.events.publishBatch([db.event("e0"), db.event("new")], { replace: true });
  assert.deepEqual(await finish(() => db.events.reschedule(all, db.now)), [COUNT - 1, 2]);
});

const interruptions: Record<string, (db: EngineFixture) => Promise<unknown>> = {
  "a restart": (db) => db.restart(),
  "a kill": (db) => db.kill(),
  "a failed append": async (db) => {
    db.failAppend();
    await assert.rejects(db.events.createGroup("lost", topic));
    await db.advance(5_000);
  },
};

for (const [name, interrupt] of Object.entries(interruptions)) {
  for (const [state, at] of Object.entries({ due: T0, pending: T0 + 2 * HOUR_MS })) {
    test(`a task cancels ${state} events that are rescheduled around ${name}`, async (t) => {
      const filter = { topic, to: T0 + 3 * HOUR_MS };
      const { db, finish, setState } = await startTask(t, at, { filter });
      await db.advance(200);
      await setState("paused");
      await db.events.publish(db.event("new"));
      await db.events.reschedule(all, T0 + HOUR_MS);
      await interrupt(db);
      await db.events.reschedule({ topic, prefix: "e2" }, db.now);
      await db.advance(1);
      await setState("running");
      const move = () => db.events.reschedule({ topic, prefix: "e2" }, T0 + HOUR_MS / 2);
      assert.deepEqual(await finish(move), [COUNT, 1]);
    });
  }
}

test("a task with asOf cancels the older events that were rescheduled before it", async (t) => {
  const { db, setState } = await startTask(t, T0, { at: T0 + HOUR_MS });
  await setState("stopped");
  await db.events.publish(db.event("new"));
  for (const at of [db.now, T0 + HOUR_MS, T0 + 2 * HOUR_MS]) {
    await db.advance(1);
    await db.events.reschedule(all, at);
  }
  const monitor = db.engine.monitors.of("global");
  const { id } = await monitor.startTask({ action: "cancel", filter: { topic }, asOf: T0 });
  await db.advance(100);
  assert.deepEqual([(await monitor.task(id)).matched, await db.events.cancel(all)], [COUNT, 1]);
});

test("a rescheduled event is delivered with the creation time of its copy", async (t) => {
  const { db } = await startTask(t, T0, { at: T0 + HOUR_MS });
  await db.events.reschedule(all, db.now);
  const received = (await db.subscribe()).take();
  assert.deepEqual(new Set(received.map((it) => it.createdAt)), new Set([T0 + 1]));
});

test("a paused task has one note for each event, however often it moves", async (t) => {
  const { db, finish, monitor, id } = await startTask(t, T0);
  await monitor.setTaskState(id, "paused");
  const { mock } = t.mock.method(TaskMoves.prototype, "onEdited");
  for (let round = 0; round < 3; round++) await db.events.reschedule(all, db.now);
  const moves = mock.calls[0]?.this as TaskMoves;
  assert.equal([...moves.unexamined].length, COUNT - 1);
  await monitor.setTaskState(id, "running");
  assert.deepEqual(await finish(), [COUNT, 0]);
});

test("stopped tasks do not displace the notes of a paused one", async (t) => {
  const { db, finish, monitor, id } = await startTask(t, T0, { at: T0 + 500 });
  await monitor.setTaskState(id, "paused");
  await db.events.reschedule(all, T0 + HOUR_MS);
  for (let n = 0; n < 70; n++) {
    const other = await monitor.startTask({
      action: "cancel",
      filter: { topic },
      at: T0 + HOUR_MS,
    });
    await monitor.setTaskState(other.id, "stopped");
  }
  await monitor.setTaskState(id, "running");
  assert.deepEqual(await finish(), [COUNT, 0]);
});

test("a dry run with asOf counts the rescheduled events that the task cancels", async (t) => {
  const { db, monitor, setState } = await startTask(t, T0, { at: T0 + HOUR_MS });
  await setState("stopped");
  await db.events.publish(db.event("new"));
  await db.events.reschedule(all, T0 + HOUR_MS);
  for (const dryRun of [true, false]) {
    const { id } = await monitor.startTask({
      action: "cancel",
      filter: { topic },
      asOf: T0,
      dryRun,
    });
    await db.advance(100);
    assert.equal((await monitor.task(id)).matched, COUNT, `dryRun ${dryRun}`);
  }
});
