/** Tests the concurrency and rate limits of groups, with handlers that take time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { EventWorker, GroupLimits, WorkOptions } from "../../src/engine/events/events-api.ts";
import { EngineFixture } from "../support/engine-fixture.ts";

const topic = "t";
const group = "g";

const onePerKey: GroupLimits = { perKey: { tag: "k", concurrency: 1 } };

interface Run {
  readonly id: string;
  readonly key: string;
  readonly from: number;
  readonly to: number;
}

/** Opens a limited group whose workers record when each handler starts and ends. */
async function opened(t: TestContext, limits: GroupLimits) {
  const db = await EngineFixture.start(t, { topic: { partitions: 3 } });
  const start = db.clock.monotonic();
  const runs: Run[] = [];
  const work = (ms: number, options: Partial<WorkOptions> = {}) => {
    return db.events.work({ topic, group, ...options }, async ({ id, meta }) => {
      const from = db.clock.monotonic() - start;
      await new Promise<void>((resolve) => db.clock.after(ms, resolve));
      runs.push({ id, key: meta["k"] ?? "", from, to: db.clock.monotonic() - start });
    });
  };
  const publish = (count: number, key = "", at = db.now): Promise<unknown> => {
    return db.events.publishBatch(
      Array.from({ length: count }, (_, k) => {
        return db.event(`${key}${k}`, at, key === "" ? {} : { meta: { k: key } });
      }),
    );
  };
  await db.events.limitGroup(group, topic, limits);
  /** Closes workers while letting their handlers finish. */
  const close = async (...workers: readonly EventWorker[]): Promise<void> => {
    const closed = workers.map((worker) => worker.close());
    await db.advance(2000);
    await Promise.all(closed);
  };
  return { db, runs, work, publish, close };
}

function mostAtOnce(runs: readonly Run[]): number {
  return Math.max(
    ...runs.map(({ from }) => {
      return runs.filter((other) => other.from <= from && from < other.to).length;
    }),
  );
}

function mostWithin(runs: readonly Run[], ms: number): number {
  return Math.max(
    ...runs.map(({ from }) => {
      return runs.filter((other) => other.from >= from && other.from < from + ms).length;
    }),
  );
}

test("at most `concurrency` events are in progress across all workers", async (t) => {
  const { db, runs, work, publish, close } = await opened(t, { concurrency: 5 });
  await publish(60);
  const workers = [work(100, { concurrency: 4 }), work(100, { concurrency: 4 })];
  await db.advance(2000);
  assert.equal(runs.length, 60);
  assert.equal(mostAtOnce(runs), 5);
  await close(...workers);
});

test("the number of events started per `rate.perMs` reaches the limit but never exceeds it", async (t) => {
  const { db, runs, work, publish, close } = await opened(t, { rate: { events: 10, perMs: 1000 } });
  await publish(100);
  const worker = work(1, { concurrency: 50 });
  await db.advance(9500);
  assert.equal(runs.length, 100);
  assert.equal(mostWithin(runs, 1000), 10);
  await close(worker);
});

test("a key at its limit does not hold up the others", async (t) => {
  const { db, runs, work, publish, close } = await opened(t, onePerKey);
  await publish(3000, "busy");
  await publish(5, "a");
  await publish(5, "b");
  await publish(5);
  const worker = work(100, { concurrency: 10 });
  await db.advance(1000);
  const quick = runs.filter(({ key }) => key !== "busy");
  assert.equal(quick.length, 15, "All of the others are done");
  assert.equal(mostAtOnce(runs.filter(({ key }) => key === "a")), 1);
  assert.equal(mostAtOnce(runs.filter(({ key }) => key === "busy")), 1);
  await db.advance(9000);
  const busy = runs.filter(({ key }) => key === "busy").length;
  assert.ok(busy >= 95, `${busy} of the busy key are done after 10 s`);
  await close(worker);
});

test("events of a key with concurrency 1 are handled in order", async (t) => {
  const { db, runs, work, close } = await opened(t, onePerKey);
  const events = Array.from({ length: 300 }, (_, k) => {
    return db.event(`e${k}`, db.now, { meta: { k: `key${k % 7}`, partition_key: `${k % 7}` } });
  });
  await db.events.publishBatch(events);
  const workers = [work(10, { concurrency: 4 }), work(10, { concurrency: 4 })];
  await db.advance(3000);
  assert.equal(runs.length, 300);
  for (let key = 0; key < 7; key++) {
    const done = runs.filter((run) => run.key === `key${key}`).map(({ id }) => Number(id.slice(1)));
    assert.deepEqual(
      done,
      done.toSorted((a, b) => a - b),
      `key${key}`,
    );
  }
  await close(...workers);
});

test("each key has a rate of its own", async (t) => {
  const limits = { perKey: { tag: "k", rate: { events: 2, perMs: 1000 } } };
  const { db, runs, work, publish, close } = await opened(t, limits);
  for (const key of ["a", "b", "c"]) await publish(10, key);
  const worker = work(1, { concurrency: 10 });
  await db.advance(4200);
  for (const key of ["a", "b", "c"]) {
    const ofKey = runs.filter((run) => run.key === key);
    assert.deepEqual([ofKey.length, mostWithin(ofKey, 1000)], [10, 2], key);
  }
  await close(worker);
});

test("limits, parked events and recent rate usage survive a kill", async (t) => {
  const minute = 60_000;
  const limits = { perKey: { tag: "k", rate: { events: 3, perMs: minute } } };
  const { db, runs, work, publish, close } = await opened(t, limits);
  await publish(8, "a");
  work(1, { concurrency: 10 });
  await db.advance(1000);
  assert.equal(runs.length, 3);
  await db.kill();
  const [info] = await db.events.getGroup(group);
  assert.deepEqual(info?.limits, limits);
  assert.equal(db.events.counts().eventsReady, 5);
  const worker = work(1, { concurrency: 10 });
  await db.advance(minute / 2);
  assert.equal(runs.length, 3);
  await db.advance(minute);
  assert.equal(runs.length, 6);
  await db.events.limitGroup(group, topic, {});
  await db.advance(100);
  assert.equal(runs.length, 8);
  await close(worker);
});

test("a parked event can be cancelled, moved, and found", async (t) => {
  const { db, runs, work, publish, close } = await opened(t, onePerKey);
  await publish(5, "a");
  const worker = work(1000, { concurrency: 10 });
  await db.advance(100);
  const waiting: string[] = [];
  for (const id of ["a0", "a1", "a2", "a3", "a4"]) {
    if ((await db.events.eventState(topic, id)) === "ready") waiting.push(id);
  }
  const [cancelled = "", moved = ""] = waiting;
  assert.equal(waiting.length, 4);
  assert.equal((await db.events.cancelEvents({ topic, ids: [cancelled] })).ready, 1);
  const later = db.now + 9000;
  assert.equal((await db.events.rescheduleEvents({ topic, prefix: moved }, later)).ready, 1);
  await db.advance(20_000);
  assert.equal(runs.length, 4);
  assert.equal(runs.at(-1)?.id, moved);
  assert.ok(runs.every(({ id }) => id !== cancelled));
  await close(worker);
});

test("a paused group or topic delivers nothing and resumes where it stopped", async (t) => {
  const { db, runs, work, publish, close } = await opened(t, {});
  const worker = work(100, { concurrency: 2 });
  await publish(10);
  await db.advance(50);
  for (const pause of [
    (paused: boolean) => db.events.pauseGroup(group, topic, paused),
    (paused: boolean) => db.events.pauseTopic(topic, paused),
  ]) {
    const before = runs.length;
    assert.equal((await pause(true)).paused, true);
    await db.advance(1000);
    assert.equal(runs.length, before + 2, "What is in work is done");
    await db.kill();
    await db.advance(1000);
    assert.equal((await pause(false)).paused, false);
    work(100, { concurrency: 2 });
    await db.advance(50);
  }
  await db.advance(2000);
  assert.equal(new Set(runs.map(({ id }) => id)).size, 10);
  await close(worker);
});

const day = 86_400_000;
const daily = (events: number) => ({ rate: { events, perMs: day } });
const dailyPerKey = (events: number): GroupLimits => ({ perKey: { tag: "k", ...daily(events) } });

for (const limitsOf of [daily, dailyPerKey]) {
  test(`declaring a rate again grants no new allowance: ${limitsOf.name}`, async (t) => {
    const { db, runs, work, publish, close } = await opened(t, limitsOf(20));
    await publish(100, "a");
    const startWorker = async (events: number): Promise<number> => {
      await db.events.limitGroup(group, topic, limitsOf(events));
      const worker = work(1, { concurrency: 10 });
      await db.advance(1000);
      await close(worker);
      return runs.length;
    };
    assert.equal(await startWorker(20), 20);
    assert.equal(await startWorker(20), 20);
    await db.kill();
    assert.equal(await startWorker(20), 20);
    await db.restart();
    assert.equal(await startWorker(25), 25);
    assert.equal(await startWorker(10), 25);
    await db.restart(1.1 * day);
    assert.equal(await startWorker(10), 35);
  });
}

test("a shorter window of a rate applies at once", async (t) => {
  const { db, runs, work, publish, close } = await opened(t, daily(5));
  await publish(10);
  const worker = work(1, { concurrency: 10 });
  await db.advance(100);
  await db.events.limitGroup(group, topic, { rate: { events: 5, perMs: 1000 } });
  await db.advance(800);
  assert.equal(runs.length, 5);
  await db.advance(300);
  assert.equal(runs.length, 10);
  await close(worker);
});
