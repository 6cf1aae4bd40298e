import assert from "node:assert/strict";
import { test } from "node:test";
import { untilSettled } from "../../../test/support/simulated-stream.ts";
import { must } from "../../base/assert.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { sleep } from "../../ports/sleep.ts";
import { causalCut } from "./causal-cut.ts";
import type { GrowingLog } from "./causal-cut.ts";

/** Records with these times; each look shows so many of them, and later ones all. */
function logOf(times: readonly number[], ...shown: number[]): GrowingLog {
  return {
    async newest() {
      const index = shown.shift() ?? times.length;
      return { index, time: times[index - 1] ?? 0 };
    },
    timeOf: async (index) => must(times[index - 1]),
  };
}

/** Has one more record at each look. */
function busy(time: number): GrowingLog {
  let index = 0;
  return { newest: async () => ({ index: ++index, time }), timeOf: async () => time };
}

function cutOf(...logs: GrowingLog[]): Promise<number[]> {
  const clock = new SimulatedClock();
  return untilSettled(clock, causalCut(logs, clock));
}

test("causalCut() takes in all that may be a cause, and nothing newer", async () => {
  assert.deepEqual(await cutOf(logOf([1, 2]), logOf([])), [2, 0]);
  assert.deepEqual(await cutOf(logOf([5, 9], 1), logOf([1, 2, 5, 5, 6, 7], 1)), [1, 4]);
  // Causes of causes, which were not there at the second look.
  const slow = [logOf([1, 3, 4], 1, 2), logOf([1, 2, 3, 3, 4], 1, 1)];
  assert.deepEqual(await cutOf(logOf([100]), ...slow), [1, 2, 4]);
});

test("causalCut() does not wait for busy logs whose clocks are far behind", async () => {
  assert.deepEqual(await cutOf(logOf([1e9]), busy(7), busy(5)), [1, 2, 3]);
});

test("causalCut() gives up while the time of busy logs stands still", async () => {
  const clock = new SimulatedClock();
  const slow = (log: GrowingLog): GrowingLog => {
    return { ...log, newest: (time) => sleep(clock, 5_000).then(() => log.newest(time)) };
  };
  const message = /no consistent point in time .* Compare the clocks/;
  const refused = assert.rejects(causalCut([busy(7), busy(7)].map(slow), clock), message);
  for (let seconds = 0; seconds < 100; seconds++) await clock.advance(1_000);
  await refused;
});
