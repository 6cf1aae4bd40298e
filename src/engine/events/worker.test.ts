import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import type { FixtureOptions } from "../../../test/support/engine-fixture.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import { TurnCounter } from "../../../test/support/turn-counter.ts";
import { REMOVALS_PER_SLICE } from "../../models/events/deliveries/consumers.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { WorkFailure, WorkHandler, WorkOptions } from "./events-api.ts";
import { WAKE_UPS_PER_SLICE, WORKERS_CLOSED_PER_SLICE } from "./in-process-consumer-manager.ts";
import { Worker } from "./worker.ts";

const options = { topic: "t", group: "g" };

async function opened(t: TestContext, fixture: FixtureOptions = {}) {
  const db = await EngineFixture.start(t, fixture);
  const after = (ms: number): Promise<void> => {
    return new Promise((resolve) => db.clock.after(ms, resolve));
  };
  const failures: string[] = [];
  const work = (more: Partial<WorkOptions>, handler: WorkHandler) => {
    const onFailure = ({ event, error }: WorkFailure): void => {
      failures.push(`${event.id}@${event.attempt} ${(error as Error).message}`);
    };
    return db.events.work({ ...options, onFailure, ...more }, handler);
  };
  return { db, after, work, failures };
}

test("every event is handled once and acknowledged, however slow the handler is", async (t) => {
  const { db, after, work } = await opened(t, { topic: { ackTimeoutMs: 500, maxAttempts: 2 } });
  await db.publishRange(0, 10);
  const seen: string[] = [];
  const worker = work({}, async ({ id, attempt }) => {
    seen.push(`${id}@${attempt}`);
    await after(35_000);
  });
  await db.advance(10 * 35_000);
  assert.deepEqual(
    seen,
    Array.from({ length: 10 }, (_, k) => `e${k}@1`),
  );
  await worker.close();
  await db.advance(120_000);
  const { eventsReady, deadLetters } = db.events.counts();
  assert.deepEqual([eventsReady, deadLetters], [0, 0]);
});

test("at most `concurrency` events are in progress at a time", async (t) => {
  const { db, after, work } = await opened(t);
  await db.publishRange(0, 20);
  let inWork = 0;
  const most: number[] = [];
  const worker = work({ concurrency: 4 }, async () => {
    most.push(++inWork);
    await after(100);
    inWork--;
  });
  await db.advance(100);
  assert.equal(worker.running, 4);
  await db.advance(2000);
  assert.deepEqual([Math.max(...most), most.length], [4, 20]);
  await worker.close();
});

test("all handlers get events, even if one handler never waits", async (t) => {
  const { db, after, work } = await opened(t);
  const worker = work({ concurrency: 4 }, ({ id }) => (id.startsWith("quick") ? 0 : after(1000)));
  await db.waitForIdle();
  for (const ids of [
    ["quick1", "quick2", "quick3", "slow1"],
    ["slow2", "slow3", "slow4"],
  ]) {
    await db.events.publishBatch(ids.map((id) => db.event(id)));
    await db.waitForIdle();
  }
  assert.equal(worker.running, 4);
  await db.advance(1000);
  assert.equal(worker.running, 0);
  await worker.close();
});

test("two workers share a short queue evenly", async (t) => {
  const { db, after, work } = await opened(t);
  const counts = [0, 0];
  const workers = counts.map((_, k) => {
    return work({}, async () => {
      counts[k] = (counts[k] ?? 0) + 1;
      await after(200);
    });
  });
  await db.waitForIdle();
  await db.publishRange(0, 20);
  await db.advance(5000);
  assert.deepEqual(counts, [10, 10]);
  await Promise.all(workers.map((worker) => worker.close()));
});

test("an event whose handler throws is retried and then dead, while others continue", async (t) => {
  const { db, work, failures } = await opened(t, {
    topic: { maxAttempts: 3, retryBackoffMs: 1000 },
  });
  await db.publishRange(0, 4);
  const done: string[] = [];
  const worker = work({}, ({ id }) => {
    if (id === "e1") throw new Error("Cannot be done");
    done.push(id);
  });
  await db.waitForIdle();
  assert.deepEqual(done, ["e0", "e2", "e3"]);
  await db.advance(10_000);
  assert.deepEqual(
    failures,
    [1, 2, 3].map((attempt) => `e1@${attempt} Cannot be done`),
  );
  const { items } = await db.events.listDeadLetters({ topic: "t" });
  assert.deepEqual(
    items.map(({ id, attempts, lastError }) => [id, attempts, lastError]),
    [["e1", 3, "Error: Cannot be done"]],
  );
  await worker.close();
});

test("a handler's own ack or nack takes precedence", async (t) => {
  const { db, work, failures } = await opened(t, { topic: { maxAttempts: 2 } });
  await db.publishRange(0, 2);
  const start = db.now;
  const seen: string[] = [];
  const worker = work({}, async (event) => {
    seen.push(`${event.id}@${event.attempt} ${db.now - start}`);
    if (event.id === "e0" && seen.length === 1) await event.postpone(60_000);
    if (event.id === "e1" && event.attempt === 1) await event.nack("busy", { delayMs: 5000 });
  });
  await db.advance(100_000);
  assert.deepEqual(seen, ["e0@1 0", "e1@1 0", "e1@2 5000", "e0@1 60000"]);
  assert.deepEqual(failures, []);
  await worker.close();
});

test("a handler that times out fails, and its signal is aborted", async (t) => {
  const { db, work, failures } = await opened(t, { topic: { maxAttempts: 1 } });
  await db.publish("hangs");
  const reasons: string[] = [];
  const worker = work({ timeoutMs: 5000 }, (_event, { signal }) => {
    signal.addEventListener("abort", () => reasons.push((signal.reason as Error).message));
    return new Promise(() => {});
  });
  await db.advance(4999);
  assert.equal(worker.running, 1);
  await db.advance(1);
  assert.equal(worker.running, 0);
  assert.deepEqual(reasons, ["Handler took longer than 5000 ms"]);
  assert.deepEqual(failures, ["hangs@1 Handler took longer than 5000 ms"]);
  assert.equal(db.events.counts().deadLetters, 1);
  await worker.close();
});

test("handlers that time out together fail in several turns, unless they have ended by then", async (t) => {
  const { db, work, failures } = await opened(t, { topic: { maxAttempts: 1 } });
  await db.publishRange(0, 400);
  const aborted = new TurnCounter();
  let finishLast = (): void => {};
  const worker = work({ timeoutMs: 5000, concurrency: 400 }, (_event, { signal }) => {
    signal.addEventListener("abort", () => {
      aborted.count();
      if (aborted.total === 100) finishLast();
    });
    return new Promise<void>((resolve) => (finishLast = resolve));
  });
  await db.advance(5000);
  assert.deepEqual([aborted.total, failures.length, worker.running], [399, 399, 0]);
  assert.ok(aborted.inTurnMax <= 200, String(aborted.inTurnMax));
  await worker.close();
});

test("a handler that returns after its timeout still fails", async (t) => {
  const { db, work, failures } = await opened(t, { topic: { maxAttempts: 1 } });
  await db.publish("slow");
  const worker = work({ timeoutMs: 5000 }, (_event, { signal }) => {
    return new Promise((resolve) => signal.addEventListener("abort", resolve));
  });
  await db.advance(5000);
  assert.deepEqual(failures, ["slow@1 Handler took longer than 5000 ms"]);
  assert.equal(db.events.counts().deadLetters, 1);
  await worker.close();
});

test("a handler that stops because its event was cancelled or moved has not failed", async (t) => {
  const { db, after, work, failures } = await opened(t);
  await db.publishRange(0, 2);
  const worker = work({ concurrency: 2 }, async (_event, { signal }) => {
    await after(1000);
    signal.throwIfAborted();
  });
  await db.advance(500);
  await db.events.cancel({ topic: "t", ids: ["e0"] });
  await db.events.reschedule({ topic: "t", ids: ["e1"] }, db.now + 60_000);
  await db.advance(1000);
  assert.deepEqual(failures, []);
  assert.equal(worker.running, 0);
  await worker.close();
});

test("close() waits for events in progress and takes no more", async (t) => {
  const { db, after, work } = await opened(t);
  await db.publishRange(0, 3);
  const done: string[] = [];
  const worker = work({}, async ({ id }) => {
    await after(1000);
    done.push(id);
  });
  await db.advance(500);
  let isClosed = false;
  const closed = worker.close().then(() => {
    isClosed = true;
  });
  await db.advance(499);
  assert.equal(isClosed, false);
  await db.advance(1);
  await closed;
  assert.deepEqual(done, ["e0"]);
  await worker.done;
  const inbox = await db.subscribe();
  assert.deepEqual(
    [inbox.ids, inbox.attempts],
    [
      ["e1", "e2"],
      [1, 1],
    ],
  );
});

test("close({ timeoutMs }) aborts running handlers without failing their events", async (t) => {
  const { db, work, failures } = await opened(t);
  await db.publish("long");
  const worker = work({}, (_event, { signal }) => {
    return new Promise((_, reject) => {
      signal.addEventListener("abort", () => reject(signal.reason as Error));
    });
  });
  await db.waitForIdle();
  const closed = worker.close({ timeoutMs: 1000 });
  await db.advance(1000);
  await closed;
  assert.deepEqual(failures, []);
  const inbox = await db.subscribe();
  assert.deepEqual([inbox.ids, inbox.attempts], [["long"], [1]]);
});

test("close({ timeoutMs }) does not wait for a handler that ignores its signal", async (t) => {
  const { db, work } = await opened(t);
  await db.publish("deaf");
  const worker = work({}, () => new Promise(() => {}));
  await db.waitForIdle();
  const closed = worker.close({ timeoutMs: 1000 });
  await db.advance(1000);
  await closed;
  const inbox = await db.subscribe();
  assert.deepEqual([inbox.ids, inbox.attempts], [["deaf"], [1]]);
});

test("a worker continues after its topic is deleted and recreated", async (t) => {
  const { db, work } = await opened(t);
  const seen: string[] = [];
  const worker = work({}, ({ id }) => void seen.push(id));
  await db.publish("a");
  await db.waitForIdle();
  await db.events.deleteTopic("t");
  await db.publish("b");
  await db.advance(2000);
  assert.deepEqual(seen, ["a", "b"]);
  await worker.close();
});

for (const [from, expected] of [
  ["earliest", "a a b"],
  ["latest", "a b"],
] as const) {
  test(`a worker creates its deleted group again at the ${from} event`, async (t) => {
    const { db, work } = await opened(t);
    const seen: string[] = [];
    const worker = work({ from }, ({ id }) => void seen.push(id));
    await db.waitForIdle();
    await db.publish("a");
    await db.waitForIdle();
    assert.equal(await db.events.deleteGroup("g", "t"), true);
    await db.advance(2000);
    await db.publish("b");
    await db.waitForIdle();
    assert.equal(seen.join(" "), expected);
    await worker.close();
  });
}

test("invalid options are rejected immediately or through `done`", async (t) => {
  const { db } = await opened(t);
  const refused = hasCode("INVALID_ARGUMENT");
  const nothing = (): void => {};
  assert.throws(() => db.events.work(options, undefined as unknown as WorkHandler), refused);
  assert.throws(() => db.events.work({ ...options, concurrency: 0 }, nothing), refused);
  assert.throws(() => db.events.work({ ...options, timeoutMs: -1 }, nothing), refused);
  await assert.rejects(db.events.work({ ...options, partition: 9 }, nothing).done, refused);
});

test("closing the database lets handlers finish", async (t) => {
  const { db, after, work } = await opened(t);
  await db.publish("a");
  const done: string[] = [];
  work({}, async ({ id }) => {
    await after(1000);
    done.push(id);
  });
  await db.waitForIdle();
  const closed = db.engine.close();
  await db.advance(1000);
  await closed;
  assert.deepEqual(done, ["a"]);
  await db.restart().catch(() => undefined);
});

test("a worker survives a failed append while it subscribes", async (t) => {
  const { db, work } = await opened(t);
  await db.publishRange(0, 1);
  db.failAppend();
  const seen: string[] = [];
  const worker = work({}, ({ id }) => void seen.push(id));
  await db.waitForIdle();
  assert.equal(seen.length, 0);
  await db.advance(2000);
  assert.deepEqual(seen, ["e0"]);
  await worker.close();
  await worker.done;
});

test("a worker whose topic is deleted during a handler subscribes again", async (t) => {
  const { db, after, work } = await opened(t);
  await db.publishRange(0, 1);
  const seen: string[] = [];
  work({ concurrency: 2 }, ({ id }) => (seen.push(id), after(100)));
  await db.advance(10);
  await db.events.deleteTopic("t");
  await db.advance(2000);
  await db.publishRange(1, 2);
  await db.advance(200);
  assert.equal(seen.length, 2);
});

test("closing the database removes the unused topics of its workers in slices", async (t) => {
  const { db, work } = await opened(t);
  for (let n = 0; n < 4 * REMOVALS_PER_SLICE; n++) work({ topic: `${n}` }, () => {});
  await db.waitForIdle();
  const slices = t.mock.method(schedulerOf(db.clock), "nextUpkeepSlice").mock;
  await db.stop();
  const removals = slices.calls.filter(({ arguments: [name] }) => name.startsWith("removing"));
  assert.equal(removals.length, 3);
});

test("workers that close together take no more events, and end in slices", async (t) => {
  const { db, work } = await opened(t);
  const handler = t.mock.fn(() => {});
  const workers = [1, 2, 3].map(() => work({ concurrency: WAKE_UPS_PER_SLICE }, handler));
  await db.waitForIdle();
  const resumes: (() => void)[] = [];
  const slices = t.mock.method(schedulerOf(db.clock), "nextUpkeepSlice", () => {
    return new Promise<void>((resolve) => resumes.push(resolve));
  });
  let ended = 0;
  const closed = workers.map((worker) => worker.close().then(() => ended++));
  await db.publishRange(0, 5);
  await db.waitForIdle();
  assert.equal(ended, 1);
  slices.mock.restore();
  for (const resume of resumes) resume();
  await Promise.all(closed);
  assert.equal(handler.mock.callCount(), 0);
});

test("closing the database closes many workers in slices, and none starts a handler meanwhile", async (t) => {
  const { db, after, work } = await opened(t);
  const seen: string[] = [];
  const handler: WorkHandler = ({ id, attempt }) => (seen.push(`${id}@${attempt}`), after(50));
  for (let n = 0; n < WORKERS_CLOSED_PER_SLICE; n++) work({ group: "idle", topic: "u" }, handler);
  work({ concurrency: 3 }, handler);
  await db.publish("running");
  await db.publish("later", db.now + 10);
  await db.waitForIdle();
  const resumes: (() => void)[] = [];
  const slices = t.mock.method(schedulerOf(db.clock), "nextUpkeepSlice", () => {
    return new Promise<void>((resolve) => resumes.push(resolve));
  });
  const closes = t.mock.method(Worker.prototype, "close").mock;
  const closed = db.engine.close();
  await db.advance(100);
  assert.equal(closes.callCount(), WORKERS_CLOSED_PER_SLICE);
  slices.mock.restore();
  for (const resume of resumes) resume();
  await closed;
  assert.deepEqual(seen, ["running@1"]);

  await db.restart();
  work({}, ({ id, attempt }) => void seen.push(`${id}@${attempt}`));
  await db.advance(1);
  assert.deepEqual(seen, ["running@1", "later@1"]);
});
