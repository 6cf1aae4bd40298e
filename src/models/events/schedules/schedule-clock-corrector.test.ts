import assert from "node:assert/strict";
import { test } from "node:test";
import { RowShard } from "../../../../test/support/row-shard.ts";
import { CronosError } from "../../../base/errors.ts";
import { wallTimeMs } from "../../../base/ids.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { ScheduleClockCorrector } from "./schedule-clock-corrector.ts";
import { encodeJsonRowValue, scheduleKey } from "../topics/rows.ts";
import { putSchedule, readSchedule, readNextScheduleRun } from "./schedules.ts";
import type { NextScheduleRun } from "./schedules.ts";

const start = Date.parse("2025-06-01T12:00:00Z");
const hour = 3_600_000;

class Fixture {
  now = start;
  failure: Error | undefined;
  computed = 0;
  /** The time for which the follower has set its alarm. */
  wakeAt: number | undefined;
  readonly shard = new RowShard(() => this.now);
  readonly follower = new ScheduleClockCorrector({
    alarm: {
      set: (_, at) => {
        this.wakeAt = at;
      },
      cancel: () => {
        this.wakeAt = undefined;
      },
    },
    clock: { now: () => wallTimeMs(this.now) },
    execute: (operation) => this.execute(operation),
    onPlace: () => {
      this.computed++;
    },
    onError: () => 1000,
  });

  execute(operation: (tx: Transaction) => void): Promise<void> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    const done = this.shard.execute(operation);
    this.shard.makeDurable();
    return done;
  }

  put(name: string): void {
    const input = { topic: "t", name, cron: "0 * * * *", payload: "x" };
    void this.execute((tx) => void putSchedule(tx, 1, { input, now: this.now }));
  }

  places(): NextScheduleRun[] {
    return [...this.shard.tip.range("", undefined)].flatMap(
      (row) => readNextScheduleRun(row) ?? [],
    );
  }

  /** Wakes the follower until it stops setting its alarm, and returns the number of wake-ups. */
  async settle(): Promise<number> {
    let wakes = 0;
    for (; this.wakeAt !== undefined && this.wakeAt <= this.now; wakes++) {
      this.wakeAt = undefined;
      this.follower.wake();
      await new Promise(setImmediate);
    }
    return wakes;
  }
}

test("ScheduleClockCorrector computes nothing if the clock and time zone database are unchanged", async () => {
  const fixture = new Fixture();
  fixture.put("a");
  fixture.now += 3 * hour;
  fixture.follower.queueCheck(fixture.places());
  assert.equal(await fixture.settle(), 1);
  assert.equal(fixture.computed, 0);
});

test("ScheduleClockCorrector recomputes schedules in batches after the clock was set back", async () => {
  const fixture = new Fixture();
  fixture.now += 8 * hour;
  for (let each = 0; each < 250; each++) fixture.put(`n${each}`);
  fixture.now -= 8 * hour;
  fixture.follower.queueCheck(fixture.places());
  assert.equal(await fixture.settle(), 5);
  assert.equal(fixture.computed, 250);
  assert.ok(fixture.places().every(({ nextAt }) => nextAt === start + hour));
});

test("ScheduleClockCorrector recomputes a schedule once after the time zone database changed", async () => {
  const fixture = new Fixture();
  fixture.put("a");
  const key = scheduleKey(1, "a");
  const progress = { nextAt: start + hour / 2, runs: 7, zones: "1999a" };
  await fixture.execute((tx) => tx.put(`${key}\x00`, encodeJsonRowValue(progress)));
  for (const computed of [1, 1]) {
    fixture.follower.queueCheck(fixture.places());
    await fixture.settle();
    assert.equal(fixture.computed, computed);
    const schedule = readSchedule(fixture.shard.tip, key);
    assert.deepEqual([schedule?.nextAt, schedule?.runs], [start + hour, 7]);
  }
});

test("ScheduleClockCorrector retries later, and skips schedules that cannot be computed", async () => {
  const fixture = new Fixture();
  fixture.now += 8 * hour;
  for (const name of ["a", "b"]) fixture.put(name);
  fixture.now -= 8 * hour;
  const key = scheduleKey(1, "a");
  const row = { topic: "t", name: "a", cron: "0 * * * *", timeZone: "Mars/Phobos", payload: "" };
  await fixture.execute((tx) => tx.put(key, encodeJsonRowValue(row)));
  fixture.follower.queueCheck(fixture.places());
  fixture.failure = new CronosError("DISK_FULL", "Disk is full");
  await fixture.settle();
  assert.equal(fixture.wakeAt, fixture.now + 1000);
  fixture.failure = undefined;
  fixture.now += 1000;
  await fixture.settle();
  assert.deepEqual(
    fixture.places().map(({ nextAt }) => nextAt),
    [start + 9 * hour, start + hour],
  );
});

test("ScheduleClockCorrector cancels the check of one schedule on request, and of all on close", async () => {
  const fixture = new Fixture();
  for (const name of ["a", "b"]) fixture.put(name);
  fixture.now -= hour;
  fixture.follower.queueCheck(fixture.places());
  fixture.follower.cancelCheck(scheduleKey(1, "a"));
  await fixture.settle();
  assert.equal(fixture.computed, 1);
  fixture.follower.queueCheck(fixture.places());
  fixture.follower.close();
  assert.equal(fixture.wakeAt, undefined);
  fixture.follower.wake();
  assert.equal(fixture.computed, 1);
});
