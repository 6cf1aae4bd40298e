/** A schedule can skip runs while its previous run is unfinished. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../support/engine-fixture.ts";

const topic = "t";
const minute = 60_000;

test("runs are skipped while the previous one is waiting, running, retrying or rescheduled", async (t) => {
  const settings = { maxAttempts: 2, retryBackoffMs: 3 * minute };
  const db = await EngineFixture.start(t, { topic: settings });
  const cron = "@every 1m";
  await db.events.schedule({ topic, name: "s", cron, payload: "x", overlap: "skip" });
  const runs = async (): Promise<number> => (await db.events.listSchedules(topic))[0]?.runs ?? 0;
  await db.advance(5 * minute);
  assert.equal(await runs(), 1, "Nobody took the first one");
  let works = 0;
  const worker = db.events.work({ topic, onFailure: () => {} }, async ({ attempt }) => {
    works++;
    await new Promise<void>((resolve) => db.clock.after(2.5 * minute, resolve));
    if (attempt === 1) throw new Error("Not yet");
  });
  // The run works for 2.5 minutes, waits for 3, and works for another 2.5.
  await db.advance(7.9 * minute);
  assert.deepEqual([await runs(), works], [1, 2]);
  await db.advance(1.2 * minute);
  assert.deepEqual([await runs(), works], [2, 3]);
  const closed = worker.close();
  await db.advance(3 * minute);
  await closed;
  assert.equal(await runs(), 2);
  await db.events.reschedule({ topic, prefix: "s@" }, db.now + 20 * minute);
  await db.advance(10 * minute);
  assert.equal(await runs(), 2, "It is still to come");
  await db.events.cancel({ topic, prefix: "s@" });
  await db.advance(2 * minute);
  assert.equal(await runs(), 3);
});

const declared = { topic, name: "s", cron: "@every 1m", payload: "x", overlap: "skip" } as const;

const interruptions: Record<string, (db: EngineFixture) => Promise<unknown>> = {
  "manual runs that have ended": async ({ events }) => {
    for (let count = 0; count < 40; count++) {
      const { id } = await events.runSchedule(topic, "s");
      await events.cancel({ topic, ids: [id] });
    }
  },
  "another cron expression": ({ events }) => events.schedule({ ...declared, cron: "* * * * *" }),
  "another time zone": ({ events }) => events.schedule({ ...declared, timeZone: "Europe/Berlin" }),
  "a pause": async ({ events }) => {
    await events.pauseSchedule(topic, "s", true);
    await events.pauseSchedule(topic, "s", false);
  },
  "a declaration during a pause": async ({ events }) => {
    await events.pauseSchedule(topic, "s", true);
    await events.schedule(declared);
    await events.pauseSchedule(topic, "s", false);
  },
};

async function runsOf(db: EngineFixture): Promise<number> {
  return (await db.events.listSchedules(topic))[0]?.runs ?? 0;
}

/** Checks that the schedule publishes nothing until the selected event has ended. */
async function assertWaitsFor(db: EngineFixture, prefix: string): Promise<void> {
  const before = await runsOf(db);
  await db.advance(3 * minute);
  assert.equal(await runsOf(db), before);
  assert.equal(await db.events.cancel({ topic, prefix }), 1);
  await db.advance(minute);
  assert.equal(await runsOf(db), before + 1);
}

for (const [name, interrupt] of Object.entries(interruptions)) {
  test(`a schedule still waits for its run after ${name}`, async (t) => {
    const db = await EngineFixture.start(t);
    await db.events.schedule(declared);
    await db.advance(minute);
    await interrupt(db);
    await db.restart();
    await assertWaitsFor(db, "s@");
  });
}

test("a schedule that begins to skip overlap waits for its previous run", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.schedule({ ...declared, overlap: "allow" });
  await db.advance(minute);
  await db.events.schedule(declared);
  await assertWaitsFor(db, "s@");
});

test("a schedule waits for a manual run, also if a later one has ended", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.schedule(declared);
  const first = await db.events.runSchedule(topic, "s");
  const second = await db.events.runSchedule(topic, "s");
  await db.events.cancel({ topic, ids: [second.id] });
  await assertWaitsFor(db, first.id);
});
