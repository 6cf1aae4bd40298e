import assert from "node:assert/strict";
import { test } from "node:test";
import { forEachInTimeSlices } from "./time-slices.ts";

test("forEachInTimeSlices() processes items in order and yields during long work", async () => {
  let now = 0;
  let turns = 0;
  const clock = {
    monotonic: () => now,
    afterPromises: setImmediate,
    soon(run: () => void) {
      turns++;
      setImmediate(run);
    },
  };
  const done: number[] = [];
  const work = (ms: number) => (item: number) => {
    now += ms;
    done.push(item);
  };
  await forEachInTimeSlices([1, 2, 3, 4], work(0), clock);
  assert.equal(turns, 0);
  await forEachInTimeSlices([5, 6, 7, 8], work(4), clock);
  assert.equal(turns, 1);
  assert.deepEqual(done, [1, 2, 3, 4, 5, 6, 7, 8]);
});
