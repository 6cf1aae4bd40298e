/** High-priority events overtake the events that workers have prefetched. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../support/engine-fixture.ts";
import { LoopbackNetwork } from "../support/loopback-network.ts";
import { until } from "../support/until.ts";
import { AckStream } from "../../src/client/remote-acks.ts";
import { RemoteSubscription } from "../../src/client/remote-subscription.ts";
import type { EventDelivery, SubscribeOptions } from "../../src/engine/events/events-api.ts";
import { Worker } from "../../src/engine/events/worker.ts";

const ackTimeoutMs = 3000;
const nothing = (): void => {};

/** Sets up handlers that are fast at first, so that many events are prefetched, and then block. */
async function prefetching(t: TestContext) {
  const network = new LoopbackNetwork();
  const releases: (() => void)[] = [];
  // This hook must run before the database closes, because close() waits for handlers.
  t.after(() => {
    network.down();
    for (const release of releases) release();
  });
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs } });
  network.up(db.events);
  const started: string[] = [];
  const attempts = new Set<number>();

  const addWorker = (where: "local" | "remote", concurrency = 1) => {
    const running: (() => void)[] = [];
    let quick = 60;
    const handler = async ({ id, attempt }: EventDelivery): Promise<void> => {
      started.push(id);
      attempts.add(attempt);
      if (quick-- <= 0) await new Promise<void>((resolve) => running.push(resolve));
    };
    const options = { topic: "t", group: "g", concurrency };
    const { calls, end } = network.connect();
    const parts = { calls, acks: new AckStream(calls), clock: db.clock, warn: nothing };
    const subscribe = (asked: SubscribeOptions): RemoteSubscription => {
      return new RemoteSubscription(asked, { ...parts, handlers: concurrency, ended: nothing });
    };
    if (where === "local") db.events.work(options, handler);
    else void new Worker(options, handler, { ...parts, subscribe, onClosed: nothing });
    const finish = async (count = 1): Promise<void> => {
      for (let left = count; left > 0; left--) {
        running.shift()?.();
        await db.waitForIdle();
      }
    };
    const isBusy = async (): Promise<void> => {
      await until(() => running.length >= concurrency);
      await db.waitForIdle();
      assert.equal(running.length, concurrency);
    };
    const release = (): void => {
      quick = Number.POSITIVE_INFINITY;
      for (const resolve of running.splice(0)) resolve();
    };
    releases.push(release);
    return { finish, isBusy, end };
  };
  const publish = async (priorities: Record<string, number>): Promise<void> => {
    for (const [id, priority] of Object.entries(priorities)) {
      await db.publish(id, db.now, { priority });
      await db.waitForIdle();
    }
    started.length = 0;
  };
  await db.publishRange(0, 600);
  return { db, started, attempts, addWorker, publish };
}

for (const where of ["local", "remote"] as const) {
  for (const concurrency of [1, 3]) {
    test(`urgent events overtake the buffer of a ${where} worker of ${concurrency}`, async (t) => {
      const { db, started, attempts, addWorker, publish } = await prefetching(t);
      const worker = addWorker(where, concurrency);
      await worker.isBusy();
      const { ready } = await db.events.schedulerStatus();
      const prefetched = 600 - ready - started.length;
      assert.ok(prefetched > 2, `Only ${prefetched} were prefetched`);
      await publish({ five: 5, nine: 9, again: 9, late: -1 });
      await worker.finish(5);
      const next = [`e${60 + concurrency}`, `e${61 + concurrency}`];
      assert.deepEqual(started, ["nine", "again", "five", ...next]);
      assert.deepEqual([...attempts], [1]);
    });
  }

  test(`no overtaken event of a ${where} worker times out in its buffer`, async (t) => {
    const { db, started, attempts, addWorker, publish } = await prefetching(t);
    const worker = addWorker(where);
    await worker.isBusy();
    await publish({ nine: 9 });
    await worker.finish();
    for (let second = 0; second < 10; second++) await db.advance(1000);
    await worker.finish(2);
    assert.deepEqual([started, [...attempts]], [["nine", "e61", "e62"], [1]]);
  });
}

test("a worker that dies while handling an urgent event costs only that event an attempt", async (t) => {
  const { db, addWorker, publish } = await prefetching(t);
  const worker = addWorker("remote");
  await worker.isBusy();
  await publish({ nine: 9 });
  await worker.finish();
  worker.end();
  await db.advance(20_000);
  const inbox = await db.subscribe();
  const failed = inbox.received.filter(({ attempt }) => attempt > 1);
  assert.deepEqual(
    failed.map(({ id }) => id),
    ["nine"],
  );
});

test("an urgent event leaves a busy worker for one that handles less urgent ones", async (t) => {
  const { db, started, addWorker, publish } = await prefetching(t);
  const other = addWorker("remote");
  await other.isBusy();
  await db.advance(10);
  const busy = addWorker("remote");
  await busy.isBusy();
  await publish({ nine: 9 });
  await db.advance(10);
  await other.finish(2);
  assert.ok(!started.includes("nine"), "It is with the worker that was active last");
  for (let step = 0; step < 3; step++) await db.advance(400);
  await other.finish();
  assert.equal(started.at(-1), "nine");
  await busy.finish(2);
  assert.equal(started.filter((id) => id === "nine").length, 1);
});
