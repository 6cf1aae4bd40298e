/**
 * Tests recurring schedules under a temporarily wrong wall clock. They must follow the current
 * clock, run each occurrence once, and miss none because of an earlier clock reading.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { MissedPolicy, ScheduleInput } from "../../src/engine/events/events-api.ts";
import type { Inbox } from "../support/engine-fixture.ts";
import { EngineFixture, T0 } from "../support/engine-fixture.ts";

const minute = 60_000;
const hour = 60 * minute;
const day = 24 * hour;
const hourly: ScheduleInput = { topic: "t", name: "n", cron: "0 * * * *", payload: "x" };
const policies: readonly MissedPolicy[] = ["skip", "fire-once", "fire-all"];

/** Starts a database at 12:30. Ids expire immediately, so deduplication cannot hide a bug. */
async function startAtNoon(t: TestContext): Promise<EngineFixture> {
  const db = await EngineFixture.start(t, { topic: { dedupTtlMs: 1 } });
  await db.advance(12.5 * hour);
  return db;
}

async function listen(db: EngineFixture): Promise<Inbox> {
  const inbox = await db.subscribe();
  inbox.isAcking = true;
  for (const received of inbox.received) await inbox.ack(received);
  return inbox;
}

/** Returns each delivered run's occurrence time, in hours since the fixture's start. */
function hoursOf(inbox: Inbox): number[] {
  return inbox.ids.map((id) => (Number(id.slice(id.indexOf("@") + 1)) - T0) / hour);
}

function hoursFrom(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, each) => first + each);
}

async function nextHour(db: EngineFixture): Promise<number> {
  const [schedule] = await db.events.listSchedules("t");
  return ((schedule?.nextAt ?? Number.NaN) - T0) / hour;
}

const lines = [
  { cron: "0 * * * *" },
  { cron: "0 * * * *", timeZone: "Europe/Berlin" },
  { cron: "@every 60m" },
];

for (const missed of policies) {
  for (const line of lines) {
    const name = `${Object.values(line).join(" ")}, ${missed}`;
    test(`a clock that was ahead stops no schedule: ${name}`, async (t) => {
      const db = await startAtNoon(t);
      const inbox = await listen(db);
      await db.events.schedule({ ...hourly, ...line, missed });
      db.clock.step(8 * hour);
      await db.advance(minute);
      const early = hoursOf(inbox);
      const expected = { skip: [], "fire-once": [20], "fire-all": hoursFrom(13, 20) };
      assert.deepEqual(early, expected[missed]);
      db.clock.step(-8 * hour);
      await db.advance(1000);
      assert.equal(await nextHour(db), 13);
      for (let passed = 0; passed < 12; passed++) await db.advance(hour);
      assert.deepEqual(
        hoursOf(inbox).toSorted((a, b) => a - b),
        hoursFrom(13, 24),
      );
      assert.equal((await db.events.listSchedules("t"))[0]?.runs, 12);
    });
  }
}

for (const end of ["restart", "kill"] as const) {
  test(`schedules continue after a ${end} with a corrected clock`, async (t) => {
    const db = await startAtNoon(t);
    db.clock.step(8 * hour);
    // This schedule is declared and reaches its end while the clock is wrong.
    await db.events.schedule({ ...hourly, endAt: T0 + 22 * hour });
    await db.advance(2 * hour);
    assert.deepEqual(await nextHour(db), Number.NaN);
    await db[end](-8 * hour);
    assert.equal(await nextHour(db), 15);
    const inbox = await listen(db);
    for (let passed = 0; passed < 12; passed++) await db.advance(hour);
    assert.deepEqual(
      hoursOf(inbox).toSorted((a, b) => a - b),
      hoursFrom(15, 21),
    );
    assert.deepEqual(await nextHour(db), Number.NaN);
  });

  test(`a ${end} with a clock that is behind neither repeats runs nor catches up`, async (t) => {
    const db = await startAtNoon(t);
    await db.events.schedule({ ...hourly, missed: "fire-all" });
    await db.events.schedule({ ...hourly, name: "daily", cron: "30 6 * * *" });
    await db.advance(2 * hour);
    await db[end](-2 * hour);
    const inbox = await listen(db);
    assert.deepEqual(hoursOf(inbox), [13, 14]);
    // The clock passes 13:00 a second time and is then corrected.
    await db.advance(hour);
    db.clock.step(4 * hour);
    await db.advance(minute);
    assert.deepEqual(hoursOf(inbox), [13, 14, 15, 16, 17]);
    await db[end](-10 * day);
    db.clock.step(10 * day);
    await db.advance(hour);
    assert.deepEqual(hoursOf(await listen(db)), [18]);
  });
}

test("redeclaring a schedule aligns it with the current clock", async (t) => {
  const db = await startAtNoon(t);
  db.clock.step(8 * hour);
  assert.equal((await db.events.schedule(hourly)).nextAt, T0 + 21 * hour);
  db.clock.step(-8 * hour);
  assert.equal((await db.events.schedule({ ...hourly, payload: "y" })).nextAt, T0 + 13 * hour);
});

test("runs missed after the clock was corrected are caught up", async (t) => {
  const db = await startAtNoon(t);
  db.clock.step(8 * hour);
  for (const missed of policies) await db.events.schedule({ ...hourly, name: missed, missed });
  db.clock.step(-8 * hour);
  await db.advance(hour);
  await db.restart(4 * hour);
  const inbox = await listen(db);
  const count = (name: string): number => inbox.ids.filter((id) => id.startsWith(name)).length;
  assert.deepEqual(policies.map(count), [1, 2, 5]);
});
