import assert from "node:assert/strict";
import { test } from "node:test";
import { latch } from "../../../../test/support/library-database.ts";
import { must } from "../../../base/assert.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { Alarm, monotonicAlarmTimeSource, WAKING_MS } from "./alarm.ts";
import type { AlarmTimeSource, AlarmTarget } from "./alarm.ts";

const wheel = { tickMs: 1, slots: 8 };

function setUp(timeOf: (clock: SimulatedClock) => AlarmTimeSource = (clock) => clock) {
  const clock = new SimulatedClock(1_000_000);
  const alarm = new Alarm(timeOf(clock), wheel);
  const woken: (readonly [string, number])[] = [];
  const sleeper = (name: string, then?: () => void): AlarmTarget => ({
    wake: (now) => {
      woken.push([name, now]);
      then?.();
    },
  });
  return { clock, alarm, woken, sleeper };
}

test("Alarm wakes each sleeper at its time, in order", async () => {
  const { clock, alarm, woken, sleeper } = setUp();
  alarm.set(sleeper("later"), 1_000_500);
  alarm.set(sleeper("soon"), 1_000_003);
  alarm.set(sleeper("year"), 1_000_000 + 365 * 86_400_000);
  await clock.advance(500);
  assert.deepEqual(woken, [
    ["soon", 1_000_003],
    ["later", 1_000_500],
  ]);
  await clock.advance(365 * 86_400_000);
  assert.deepEqual(woken[2], ["year", 1_000_000 + 365 * 86_400_000]);
});

test("Alarm.set() replaces a sleeper's alarm, and cancel() removes it", async () => {
  const { clock, alarm, woken, sleeper } = setUp();
  const moved = sleeper("moved");
  const cancelled = sleeper("cancelled");
  alarm.set(moved, 1_000_010);
  alarm.set(cancelled, 1_000_010);
  alarm.set(moved, 1_000_020);
  alarm.cancel(cancelled);
  await clock.advance(100);
  assert.deepEqual(woken, [["moved", 1_000_020]]);
});

test("Alarm lets a woken sleeper set alarms, even alarms that are already due", async () => {
  const { clock, alarm, woken, sleeper } = setUp();
  let left = 3;
  const again: AlarmTarget = sleeper("again", () => {
    if (--left > 0) alarm.set(again, clock.now() - 5);
  });
  alarm.set(again, 1_000_010);
  await clock.advance(10);
  assert.equal(woken.length, 3);
});

test("Alarm on the wall clock follows its steps", async () => {
  const { clock, alarm, woken, sleeper } = setUp();
  alarm.set(sleeper("a"), 1_003_000);
  clock.step(-10_000);
  await clock.advance(12_999);
  assert.deepEqual(woken, []);
  await clock.advance(1);
  assert.deepEqual(woken, [["a", 1_003_000]]);
  alarm.set(sleeper("b"), 2_000_000);
  clock.step(5_000_000);
  await clock.advance(0);
  assert.equal(woken.length, 2);
});

test("Alarm on elapsed time ignores steps of the wall clock", async () => {
  const { clock, alarm, woken, sleeper } = setUp(monotonicAlarmTimeSource);
  alarm.setAfter(sleeper("a"), 1000);
  clock.step(3_600_000);
  await clock.advance(999);
  assert.deepEqual(woken, []);
  clock.step(-7_200_000);
  await clock.advance(1);
  assert.deepEqual(woken, [["a", 1000]]);
});

test("Alarm wakes no sleeper after close()", async () => {
  const { clock, alarm, woken, sleeper } = setUp();
  alarm.set(sleeper("a"), 1_000_010);
  alarm.close();
  alarm.set(sleeper("b"), 1_000_010);
  await clock.advance(100);
  assert.deepEqual(woken, []);
});

/** Starts waking ten sleepers, of which two fit into a turn. */
async function startBurst() {
  const { clock, alarm, woken, sleeper } = setUp();
  const begun = latch();
  const sleepers = Array.from({ length: 10 }, (_, n) =>
    sleeper(String(n), () => {
      clock.step(WAKING_MS / 2);
      begun.open();
    }),
  );
  const turn = () => new Promise<void>((resolve) => clock.soon(resolve));
  for (const one of sleepers) alarm.set(one, clock.now());
  await begun.opened;
  return { clock, alarm, sleeper, sleepers, turn, names: () => woken.map(([name]) => name) };
}

test("Alarm spreads a burst over turns of the event loop, in order", async () => {
  const { clock, alarm, turn, names } = await startBurst();
  for (let count = 0; count < 10; await turn()) {
    assert.ok(names().length <= count + 2);
    count = names().length;
    assert.equal(alarm.isLate(clock.now()), count < 10);
  }
  assert.equal(names().join(""), "0123456789");
});

test("Alarm wakes a sleeper that becomes due during a burst before the rest of it", async () => {
  const { clock, alarm, sleeper, names } = await startBurst();
  alarm.set(sleeper("new"), clock.now());
  await clock.advance(1);
  assert.equal(names().length, 11);
  assert.ok(names().indexOf("new") <= 6);
});

test("a sleeper that waits in a burst can be cancelled or moved", async () => {
  const { clock, alarm, sleepers, names } = await startBurst();
  alarm.cancel(must(sleepers[7]));
  alarm.set(must(sleepers[8]), clock.now() + 1000);
  await clock.advance(1);
  assert.equal(names().join(""), "01234569");
  await clock.advance(1000);
  assert.equal(names().join(""), "012345698");
});

test("Alarm wakes nothing early if the wall clock is set back during a burst", async () => {
  const { clock, names } = await startBurst();
  const before = names().length;
  clock.step(-1000);
  await clock.advance(900);
  assert.equal(names().length, before);
  await clock.advance(100);
  assert.equal(names().join(""), "0123456789");
});

test("close() ends a burst", async () => {
  const { clock, alarm, names } = await startBurst();
  const before = names().length;
  alarm.close();
  await clock.advance(1000);
  assert.equal(names().length, before);
});
