import assert from "node:assert/strict";
import { test } from "node:test";
import { waitForIdle } from "../../test/support/engine-fixture.ts";
import { CleanupQueue } from "./cleanup-queue.ts";
import { SimulatedClock } from "./simulated-clock.ts";

function fixture() {
  const clock = new SimulatedClock();
  const log: (number | "|")[] = [];
  const afterSlice = (): void => void log.push("|");
  const queue = new CleanupQueue(clock, { operation: "test", costMax: 2, afterSlice });
  const add = (...jobs: number[]): void => jobs.forEach((job) => queue.add(() => log.push(job)));
  return { log, queue, add };
}

test("CleanupQueue runs the first jobs of each turn at once, and the others in slices", async () => {
  const { log, queue, add } = fixture();
  add(1, 2, 3, 4);
  queue.add(() => log.push(5), 2);
  add(6);
  assert.deepEqual(log, [1, 2]);
  await waitForIdle();
  add(7, 8);
  assert.deepEqual(log, [1, 2, 3, 4, "|", 5, "|", 6, "|", 7, 8]);
});

test("CleanupQueue.close() runs the waiting jobs once, and later ones at once", async () => {
  const { log, queue, add } = fixture();
  add(1, 2, 3, 4, 5);
  queue.close();
  add(6);
  assert.deepEqual(log, [1, 2, 3, 4, 5, 6]);
  await waitForIdle();
  assert.equal(log.length, 6);
});
