import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { NodeView } from "./cluster-view.ts";
import { NodeIsolationDetector } from "./node-isolation-detector.ts";

const TICK_MS = 400;

function other(role: NodeView["role"], silentMs: number) {
  return { node: "b", index: 0, applied: 0, isJoining: false, isLive: true, role, silentMs };
}

const cases = [
  ["hears nobody", [other("following", 2_000)], true],
  ["hears the holder of the lease", [other("leading", 0)], true],
  ["hears one of two followers", [other("following", 0), other("following", 2_000)], false],
  ["hears a leader that is paused", [other("paused", 0)], false],
  ["is the only node", [], false],
] as const;

for (const [name, all, isCutOff] of cases) {
  test(`NodeIsolationDetector of a node without a leader that ${name}`, async () => {
    const clock = new SimulatedClock();
    const watch = new NodeIsolationDetector(clock, { all }, TICK_MS);
    // A stall counts as one tick.
    for (const ms of [60_000, TICK_MS, TICK_MS, TICK_MS, TICK_MS]) {
      assert.equal(watch.isCutOff, false);
      await clock.advance(ms);
      watch.update({ hasLeader: false });
    }
    assert.deepEqual([watch.isCutOff, watch.leaderlessMs], [isCutOff, 2_000]);
    watch.update({ hasLeader: true });
    assert.deepEqual([watch.isCutOff, watch.leaderlessMs], [false, 0]);
  });
}

test("NodeIsolationDetector of a node that reaches a follower, but only a minority of the NATS servers", async () => {
  const clock = new SimulatedClock();
  const watch = new NodeIsolationDetector(clock, { all: [other("following", 0)] }, TICK_MS);
  for (let tick = 0; tick < 10; tick++) {
    await clock.advance(TICK_MS);
    watch.update({ hasLeader: false });
  }
  assert.equal(watch.isCutOff, false);
  watch.update({ hasLeader: false, isInMinority: true });
  assert.equal(watch.isCutOff, true);
  watch.update({ hasLeader: true, isInMinority: true });
  assert.equal(watch.isCutOff, false);
});
