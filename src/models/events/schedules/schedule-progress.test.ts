import assert from "node:assert/strict";
import { test } from "node:test";
import { correctProgressForClock, advanceSchedule } from "./schedule-progress.ts";
import { toScheduleDefinition } from "./schedule.ts";
import type { ScheduleInput, ScheduleProgress, StoredSchedule } from "./schedule.ts";

const hour = 3_600_000;
const half = hour / 2;
const noon = Date.parse("2025-06-01T12:00:00Z");

/** Converts hours after noon to Unix ms. */
const at = (hours: number): number => noon + hours * hour;

/** Returns a stored hourly schedule. */
function hourly(
  progress: Partial<ScheduleProgress>,
  fields: Partial<ScheduleInput> = {},
): StoredSchedule {
  const input = { topic: "t", name: "n", cron: "0 * * * *", payload: "x", ...fields };
  return { ...toScheduleDefinition(input), progress: { runs: 3, ...progress } };
}

/** Returns the progress without its undefined fields. */
function plain(progress: ScheduleProgress): unknown {
  return JSON.parse(JSON.stringify(progress));
}

test("correctProgressForClock() changes nothing while the clock is right", () => {
  const schedules = [
    hourly({ nextAt: at(1), ranFrom: at(-5) }),
    // The next instant is due and has not run yet.
    hourly({ nextAt: at(-2), ranFrom: at(-5) }),
    // The schedule has ended.
    hourly({ ranFrom: at(-5) }, { endAt: at(0) }),
    { ...hourly({}), paused: true },
  ];
  for (const schedule of schedules) {
    assert.equal(
      correctProgressForClock(schedule, { now: at(0), latest: at(0) }),
      schedule.progress,
    );
  }
});

test("correctProgressForClock() moves a schedule back with the clock, and remembers which instants ran", () => {
  const now = at(0) + half;
  const ahead = hourly({ nextAt: at(9), ranFrom: at(8) });
  const back = correctProgressForClock(ahead, { now, latest: at(8) + half });
  const expected = { ranFrom: at(8), until: at(9), at: at(8) + half };
  assert.deepEqual(plain(back), { runs: 3, nextAt: at(1), ranFrom: at(1), ahead: expected });
  // The clock is set back again, and the two ranges of instants that ran are not adjacent.
  const again = correctProgressForClock(hourly({ ...back, nextAt: at(3) }), {
    now: at(-5),
    latest: at(8),
  });
  assert.deepEqual(plain(again), { runs: 3, nextAt: at(-4), ranFrom: at(-4), ahead: expected });
  const met = correctProgressForClock(hourly({ ...back, nextAt: at(8) }), {
    now: at(-5),
    latest: at(8),
  });
  assert.deepEqual(met.ahead, { ...expected, ranFrom: at(1) });
});

test("correctProgressForClock() revives a schedule that ended only because the clock was wrong", () => {
  const ended = hourly({ ranFrom: at(2) }, { endAt: at(5) });
  const back = correctProgressForClock(ended, { now: at(0), latest: at(6) });
  assert.equal(back.nextAt, at(1));
  assert.deepEqual(back.ahead, { ranFrom: at(2), until: at(5), at: at(6) });
  const again = advanceSchedule({ ...ended, progress: back }, at(7));
  assert.deepEqual([again.occurrences, again.progress.nextAt], [[], undefined]);
});

test("correctProgressForClock() accepts a row from an early version", () => {
  const back = correctProgressForClock(hourly({ nextAt: at(9) }), { now: at(0), latest: at(8) });
  assert.deepEqual(back.ahead, { ranFrom: at(9), until: at(9), at: at(8) });
});

test("correctProgressForClock() follows another time zone database, both ways", () => {
  for (const stored of [at(1) - half, at(1) + half]) {
    const moved = correctProgressForClock(hourly({ nextAt: stored }), {
      now: at(0),
      latest: at(0),
    });
    assert.equal(moved.nextAt, at(1));
  }
});

test("advanceSchedule() runs repeated instants only if they did not run before", () => {
  const ahead = { ranFrom: at(2), until: at(4), at: at(3) + half };
  let schedule = hourly({ nextAt: at(1), ranFrom: at(1), ahead });
  const runs: number[] = [];
  for (let passed = 1; passed <= 5; passed++) {
    const { occurrences, progress } = advanceSchedule(schedule, at(passed));
    runs.push(...occurrences);
    assert.equal(progress.nextAt, at(passed + 1));
    assert.deepEqual(progress.ahead, passed < 3 ? ahead : undefined);
    schedule = { ...schedule, progress };
  }
  assert.deepEqual(runs, [at(1), at(4), at(5)]);
  assert.equal(schedule.progress.ranFrom, at(1));
});

test("advanceSchedule() resumes at its earlier position when the clock jumps forward again", () => {
  const ahead = { ranFrom: at(2), until: at(4), at: at(3) + half };
  for (const missed of ["skip", "fire-once", "fire-all"] as const) {
    const schedule = hourly({ nextAt: at(-50), ranFrom: at(-50), ahead }, { missed });
    const { occurrences, progress } = advanceSchedule(schedule, at(3) + half);
    assert.deepEqual(occurrences, []);
    assert.deepEqual(plain(progress), { runs: 3, nextAt: at(4), ranFrom: at(2) });
    assert.deepEqual(advanceSchedule(schedule, at(4)).occurrences, [at(4)]);
  }
});

test("advanceSchedule() tracks since when no instant was skipped", () => {
  const progress = { nextAt: at(1), ranFrom: at(-5) };
  const ranFrom = (missed: "skip" | "fire-once" | "fire-all", now: number): number | undefined => {
    return advanceSchedule(hourly(progress, { missed }), now).progress.ranFrom;
  };
  assert.equal(ranFrom("fire-once", at(1)), at(-5));
  assert.equal(ranFrom("fire-all", at(3)), at(-5));
  assert.equal(ranFrom("fire-once", at(3)), at(3));
  assert.equal(ranFrom("skip", at(3) + half), at(4));
});
