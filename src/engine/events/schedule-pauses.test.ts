/** Pausing a schedule keeps the runs that were due before the pause. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase } from "../../../test/support/crashable-database.ts";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { OCCURRENCES_PER_STEP_MAX } from "../../models/events/schedules/due-occurrences.ts";
import type { MissedPolicy } from "../../models/events/schedules/schedule.ts";

const MINUTE_MS = 60_000;
const MANY = 5 * OCCURRENCES_PER_STEP_MAX;
const input = { topic: "t", name: "n", cron: "* * * * *", payload: "x" } as const;

/** Returns a database whose schedule has missed `count` runs, and has not noticed that yet. */
async function withMissedRuns(t: TestContext, count: number, missed: MissedPolicy) {
  let jumpedMs = 0;
  const db = await EngineFixture.start(t);
  const now = db.clock.now.bind(db.clock);
  t.mock.method(db.clock, "now", () => now() + jumpedMs);
  await db.events.schedule({ ...input, missed });
  jumpedMs = count * MINUTE_MS + 5000;
  return db;
}

for (const [missed, count, expected] of [
  ["fire-all", 3, 3],
  ["fire-all", MANY, OCCURRENCES_PER_STEP_MAX],
  ["fire-once", 3, 1],
  ["skip", 3, 0],
] as const) {
  test(`pauseSchedule() publishes ${expected} of ${count} missed runs with ${missed}`, async (t) => {
    const db = await withMissedRuns(t, count, missed);
    const { paused, runs } = await db.events.pauseSchedule("t", "n", true);
    assert.deepEqual([paused, runs], [true, expected]);
    const ids: string[] = [];
    for await (const { id } of db.events.replay({ topic: "t" })) ids.push(id);
    assert.deepEqual([ids.length, ids], [expected, ids.toSorted()]);
  });
}

test("a namespace over its quota accepts the pause of a schedule with missed runs", async (t) => {
  const db = await withMissedRuns(t, MANY, "fire-all");
  await db.engine.limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 1 });
  const { paused, runs } = await db.events.pauseSchedule("t", "n", true);
  assert.deepEqual([paused, runs], [true, 0]);
});

test("a full disk accepts the pause of a schedule with missed runs", async (t) => {
  const lives = await CrashableDatabase.start(t);
  const { db } = lives;
  await lives.settled(db.events.schedule({ ...input, cron: "* * * * * *", missed: "fire-all" }));
  const { disk } = lives.node;
  disk.setCapacity(disk.usedBytes + 64 * 2 ** 20);
  const others = await disk.open("others", { mode: "write" });
  await others.truncate((await disk.freeBytes("data")) - 6 * 2 ** 20);
  for (let second = 0; second < 5; second++) await lives.advance(1000);
  const [before] = await lives.settled(db.events.listSchedules());
  assert.ok((before?.nextAt ?? Infinity) <= lives.node.clock.now());
  const { paused, runs } = await lives.settled(db.events.pauseSchedule("t", "n", true));
  assert.deepEqual([paused, runs], [true, before?.runs]);
});

for (const change of ["pause", "new rule"]) {
  test(`a ${change} keeps the run that waits for a sliced commit`, async (t) => {
    const db = await EngineFixture.start(t);
    const { events } = db;
    await events.schedule(input);
    const changed = sliceCommits(t).afterSlice(1, async () => {
      await db.advance(MINUTE_MS);
      return change === "pause"
        ? events.pauseSchedule("t", "n", true)
        : events.schedule({ ...input, cron: "@daily" });
    });
    await db.engine.transactAsync(async (tx) => {
      for (const id of ["a", "b", "c"]) await tx.events.publish(db.event(id));
    });
    assert.equal((await changed).runs, 1);
  });
}
