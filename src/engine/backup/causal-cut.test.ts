import assert from "node:assert/strict";
import { test } from "node:test";
import { untilSettled } from "../../../test/support/simulated-stream.ts";
import { must } from "../../base/assert.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { sleep } from "../../ports/sleep.ts";
import { findCausalCut } from "./causal-cut.ts";
import type { LogTimestampReader } from "./causal-cut.ts";

/**
 * A log whose records have these times. Each poll reveals a given number of records, and later
 * polls reveal all.
 */
function logOf(times: readonly number[], ...shown: number[]): LogTimestampReader {
  return {
    async newest() {
      const index = shown.shift() ?? times.length;
      return { index, time: times[index - 1] ?? 0 };
    },
    timeOf: async (index) => must(times[index - 1]),
  };
}

/** A log that grows by one record on every poll. */
function busy(time: number): LogTimestampReader {
  let index = 0;
  return { newest: async () => ({ index: ++index, time }), timeOf: async () => time };
}

function cutOf(...logs: LogTimestampReader[]): Promise<number[]> {
  const clock = new SimulatedClock();
  return untilSettled(clock, findCausalCut(logs, clock));
}

test("findCausalCut() includes every possible cause and nothing newer", async () => {
  assert.deepEqual(await cutOf(logOf([1, 2]), logOf([])), [2, 0]);
  assert.deepEqual(await cutOf(logOf([5, 9], 1), logOf([1, 2, 5, 5, 6, 7], 1)), [1, 4]);
  // The cut also includes indirect causes that were not visible at the second poll.
  const slow = [logOf([1, 3, 4], 1, 2), logOf([1, 2, 3, 3, 4], 1, 1)];
  assert.deepEqual(await cutOf(logOf([100]), ...slow), [1, 2, 4]);
});

test("findCausalCut() does not wait for busy logs whose clocks are far behind", async () => {
  assert.deepEqual(await cutOf(logOf([1e9]), busy(7), busy(5)), [1, 2, 3]);
});

test("findCausalCut() times out if the timestamps of busy logs do not advance", async () => {
  const clock = new SimulatedClock();
  const slow = (log: LogTimestampReader): LogTimestampReader => {
    return { ...log, newest: (time) => sleep(clock, 5_000).then(() => log.newest(time)) };
  };
  const message = /no consistent point in time .* Compare the clocks/;
  const refused = assert.rejects(findCausalCut([busy(7), busy(7)].map(slow), clock), message);
  for (let seconds = 0; seconds < 100; seconds++) await clock.advance(1_000);
  await refused;
});
