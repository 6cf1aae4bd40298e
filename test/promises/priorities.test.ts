/** Among due events, those with a higher priority are delivered first. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { EventsApi } from "../../src/engine/events/events-api.ts";
import { EngineFixture } from "../support/engine-fixture.ts";

const topic = "t";

/** Consumes `count` events and returns their ids in delivery order. */
async function handed(db: EngineFixture, count: number, group = "g"): Promise<string[]> {
  const ids: string[] = [];
  const worker = db.events.work({ topic, group }, ({ id }) => void ids.push(id));
  await db.advance(100);
  await worker.close();
  assert.equal(ids.length, count);
  return ids;
}

function publish(
  db: EngineFixture,
  id: string,
  priority?: number,
): ReturnType<EventsApi["publish"]> {
  return db.events.publish(db.event(id, db.now, priority === undefined ? {} : { priority }));
}

test("events are delivered in order of priority, then of due time", async (t) => {
  const db = await EngineFixture.start(t);
  for (const [id, priority] of [
    ["low", -3],
    ["a", undefined],
    ["urgent", 9],
    ["b", 0],
    ["high", 5],
    ["urgent2", 9],
    ["c", 0],
  ] as const) {
    await publish(db, id, priority);
  }
  const order = ["urgent", "urgent2", "high", "a", "b", "c", "low"];
  assert.deepEqual(await handed(db, 7), order);
  await db.kill();
  assert.deepEqual(await handed(db, 7, "later"), order);
  const found = await db.events.get(topic, "high");
  assert.equal(found?.priority, 5);
  assert.equal((await db.events.get(topic, "a"))?.priority, undefined);
});

test("an urgent event overtakes a backlog", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 4 } });
  await db.publishRange(0, 5000);
  const seen: string[] = [];
  const worker = db.events.work({ topic, group: "g", concurrency: 2 }, async ({ id }) => {
    seen.push(id);
    await new Promise<void>((resolve) => db.clock.after(10, resolve));
  });
  await db.advance(100);
  const before = seen.length;
  await publish(db, "urgent", 1);
  await db.advance(30);
  assert.ok(seen.slice(before, before + 4).includes("urgent"), seen.slice(before).join(" "));
  const closed = worker.close();
  await db.advance(100);
  await closed;
});

test("a consumer of one partition gets its keys whatever the priority", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 3 } });
  const keys = Array.from({ length: 30 }, (_, k) => `key${k}`);
  const placed = new Map<string, number>();
  for (const partition_key of keys) {
    const { partition } = await db.publish(partition_key, db.now, { meta: { partition_key } });
    placed.set(partition_key, partition);
  }
  const seen = new Set<string>();
  const options = { topic, group: "g", partition: 1 };
  const worker = db.events.work(options, ({ meta }) => void seen.add(meta["partition_key"] ?? ""));
  await db.advance(100);
  const wanted = new Set(keys.filter((key) => placed.get(key) === 1));
  assert.deepEqual(seen, wanted);
  seen.clear();
  // The partitions for this priority are created while the consumer is subscribed.
  for (const partition_key of keys) {
    await db.publish(`${partition_key}!`, db.now, { priority: 2, meta: { partition_key } });
  }
  await db.advance(100);
  assert.deepEqual(seen, wanted);
  await worker.close();
});

test("a rescheduled event keeps its priority, and runs inherit their schedule's priority", async (t) => {
  const db = await EngineFixture.start(t);
  await publish(db, "due", 4);
  await db.publish("later", db.now + 5000, { priority: 4 });
  await db.events.reschedule({ topic, prefix: "" }, db.now + 9000);
  const cron = "@every 9s";
  await db.events.schedule({ topic, name: "s", cron, payload: "x", priority: -1 });
  const { items } = await db.events.listPending({ topic });
  assert.deepEqual(
    items.map(({ priority }) => priority),
    [4, 4],
  );
  await db.advance(9000);
  const run = await db.events.runSchedule(topic, "s");
  assert.equal((await db.events.get(topic, run.id))?.priority, -1);
});

test("a priority out of range is refused", async (t) => {
  const db = await EngineFixture.start(t);
  for (const priority of [10, -10, 1.5, Number.NaN]) {
    await assert.rejects(publish(db, "a", priority), {
      code: "INVALID_ARGUMENT",
      message: /priority must be an integer from -9 to 9: got/,
    });
  }
  assert.deepEqual(
    (await db.events.listTopics()).map(({ partitions }) => partitions),
    [1],
  );
});
