import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { LatencyMonitor } from "./latency-monitor.ts";

test("LatencyMonitor keeps the maximum of each second, for the last 160 samples", async () => {
  const clock = new SimulatedClock();
  const monitor = new LatencyMonitor(clock);
  monitor.add("command", 500);
  assert.deepEqual(monitor.names, []);
  monitor.thresholdMs = 100;
  for (const ms of [99, 300, 100, 200]) monitor.add("command", ms);
  assert.deepEqual(
    monitor.history("command").map(({ ms }) => ms),
    [300],
  );
  for (let second = 0; second < 200; second++) {
    await clock.advance(1_000);
    monitor.add("command", 100 + second);
  }
  assert.equal(monitor.history("command").length, 160);
  assert.equal(monitor.history("command").at(-1)?.at, Math.floor(clock.now() / 1_000));
  assert.equal(monitor.longestMs("command"), 300);
  assert.deepEqual([monitor.reset("command"), monitor.reset("command")], [true, false]);
  assert.deepEqual(monitor.history("command"), []);
});
