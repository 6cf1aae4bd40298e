import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { EventLoopDelayMonitor } from "./event-loop-delay.ts";

test("EventLoopDelayMonitor remembers a stall for a minute", async (t) => {
  const clock = new SimulatedClock(0);
  const delay = new EventLoopDelayMonitor(clock);
  await clock.advance(900);
  assert.deepEqual(delay.recent, { meanMs: 0, maxMs: 0 });
  const monotonic = clock.monotonic.bind(clock);
  t.mock.method(clock, "monotonic", () => monotonic() + 250);
  await clock.advance(100);
  assert.deepEqual(delay.recent, { meanMs: 25, maxMs: 250 });
  await clock.advance(61_000);
  assert.deepEqual(delay.recent, { meanMs: 0, maxMs: 0 });
  delay.stop();
});
