import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "./simulated-clock.ts";
import { TimerlessClock } from "./timerless-clock.ts";

test("TimerlessClock returns the time but never fires timers", async () => {
  const clock = new SimulatedClock();
  const still = new TimerlessClock(clock);
  const work: Pick<SimulatedClock, "after" | "at"> = still;
  const woken: string[] = [];
  work.after(1, () => woken.push("after"));
  work.at(clock.now() + 1, () => woken.push("at")).cancel();
  still.soon(() => woken.push("soon"));
  await clock.advance(1_000);
  assert.deepEqual(woken, ["soon"]);
  assert.equal(still.now(), clock.now());
  assert.equal(still.monotonic(), clock.monotonic());
});
