import assert from "node:assert/strict";
import { test } from "node:test";
import { OCCURRENCES_PER_STEP_MAX, dueOccurrences } from "./due-occurrences.ts";
import { toScheduleDefinition } from "./schedule.ts";
import type { MissedPolicy, Schedule, ScheduleInput } from "./schedule.ts";

const start = Date.parse("2025-06-01T12:00:00Z");
const minute = 60_000;
const policies: readonly MissedPolicy[] = ["skip", "fire-once", "fire-all"];

function schedule(fields: Partial<ScheduleInput>, nextAt: number | undefined = start): Schedule {
  const input = { topic: "t", name: "n", cron: "* * * * *", payload: "x", ...fields };
  const progress = nextAt === undefined ? { runs: 0 } : { runs: 0, nextAt };
  return { ...toScheduleDefinition(input), ...progress };
}

test("dueOccurrences() returns nothing before the next instant, or if there is none", () => {
  for (const missed of policies) {
    const before = dueOccurrences(schedule({ missed }), start - 1);
    assert.deepEqual(before, { occurrences: [], next: start });
    const ended = dueOccurrences(toScheduleDefinition(schedule({ missed })), start);
    assert.deepEqual(ended, { occurrences: [], next: undefined });
  }
});

test("dueOccurrences() returns an instant that is on time, whatever the policy", () => {
  for (const missed of policies) {
    for (const late of [0, 1, 999]) {
      const due = dueOccurrences(schedule({ missed }), start + late);
      assert.deepEqual(due, { occurrences: [start], next: start + minute });
    }
  }
});

test("dueOccurrences() of one missed instant: skip drops it, the others run it", () => {
  const runs: Readonly<Record<MissedPolicy, readonly number[]>> = {
    skip: [],
    "fire-once": [start],
    "fire-all": [start],
  };
  for (const missed of policies) {
    for (const late of [1000, 30_000]) {
      const due = dueOccurrences(schedule({ missed }), start + late);
      assert.deepEqual(due, { occurrences: runs[missed], next: start + minute });
    }
  }
});

test("dueOccurrences() of many missed occurrences: none, the newest, all", () => {
  const now = start + 5 * minute + 30_000;
  const all = [0, 1, 2, 3, 4, 5].map((each) => start + each * minute);
  const next = start + 6 * minute;
  assert.deepEqual(dueOccurrences(schedule({ missed: "skip" }), now), { occurrences: [], next });
  const newest = [start + 5 * minute];
  assert.deepEqual(dueOccurrences(schedule({ missed: "fire-once" }), now), {
    occurrences: newest,
    next,
  });
  assert.deepEqual(dueOccurrences(schedule({ missed: "fire-all" }), now), {
    occurrences: all,
    next,
  });
});

test("dueOccurrences() runs an instant that becomes due exactly when it catches up", () => {
  const now = start + 5 * minute + 10;
  for (const missed of ["skip", "fire-once"] as const) {
    const due = dueOccurrences(schedule({ missed }), now);
    assert.deepEqual(due, { occurrences: [start + 5 * minute], next: start + 6 * minute });
  }
});

test("dueOccurrences() of fire-all is bounded in count, and resumes where it stopped", () => {
  const now = start + 249 * minute;
  const found: number[] = [];
  let at: number | undefined = start;
  let steps = 0;
  for (; at !== undefined && at <= now; steps++) {
    const due = dueOccurrences(schedule({ missed: "fire-all" }, at), now);
    assert.ok(due.occurrences.length <= OCCURRENCES_PER_STEP_MAX);
    found.push(...due.occurrences);
    at = due.next;
  }
  assert.equal(steps, 3);
  assert.deepEqual(
    found,
    Array.from({ length: 250 }, (_, run) => start + run * minute),
  );
});

test("dueOccurrences() of fire-all is bounded in bytes", () => {
  const payload = new Uint8Array(1.5 * 1024 * 1024).fill(1);
  const due = dueOccurrences(schedule({ missed: "fire-all", payload }), start + 10 * minute);
  assert.deepEqual(due, { occurrences: [start, start + minute], next: start + 2 * minute });
});

test("dueOccurrences() after ten years takes no longer for a line of every second", () => {
  const now = start + 10 * 365 * 24 * 60 * minute + 1;
  const due = dueOccurrences(schedule({ cron: "* * * * * *", missed: "fire-once" }), now);
  assert.deepEqual(due, { occurrences: [now - 1], next: now - 1 + 1000 });
});

test("dueOccurrences() of fire-all does not make up for the years before the clock was set", () => {
  const now = start + 10 * 365 * 24 * 60 * minute;
  const due = dueOccurrences(schedule({ missed: "fire-all" }, 60_000), now);
  assert.deepEqual(due, { occurrences: [now], next: now + minute });
  const yearly = dueOccurrences(schedule({ cron: "@yearly", missed: "fire-all" }), now);
  assert.equal(yearly.occurrences.length, 11);
});

test("dueOccurrences() ends with endAt, after the last missed instants", () => {
  const endAt = start + 2 * minute;
  const now = start + 10 * minute;
  const occurrences = [start, start + minute];
  const all = dueOccurrences(schedule({ endAt, missed: "fire-all" }), now);
  assert.deepEqual(all, { occurrences, next: undefined });
  const once = dueOccurrences(schedule({ endAt, missed: "fire-once" }), now);
  assert.deepEqual(once, { occurrences: [start + minute], next: undefined });
});

test("dueOccurrences() runs a stored instant that the time zone's rules no longer have", () => {
  const stored = start + 30_000;
  const due = dueOccurrences(schedule({ missed: "fire-once" }, stored), stored);
  assert.deepEqual(due, { occurrences: [stored], next: start + minute });
});
