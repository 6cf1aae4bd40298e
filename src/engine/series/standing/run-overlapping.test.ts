import assert from "node:assert/strict";
import { test } from "node:test";
import { nextTick } from "../../../../test/support/test-shard.ts";
import { until } from "../../../../test/support/until.ts";
import { BackgroundPacer } from "../../../ports/background-pacer.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { OVERLAPPING_RUNS_MAX, runOverlapping } from "./run-overlapping.ts";

const numbers = Array.from({ length: 100 }, (_, n) => n);

test("runOverlapping() lets one query read, a limited number wait, and others pass a waiting one", async () => {
  const begun: number[] = [];
  let reading = 0;
  let sync = (): void => {};
  const synced = new Promise<void>((resolve) => (sync = resolve));
  const ended = runOverlapping(numbers, {
    pacer: new BackgroundPacer(new SimulatedClock()),
    mustFollow: (later, earlier) => later === 1 && earlier === 0,
    run: async (query, onRead) => {
      assert.equal(++reading, 1);
      await nextTick();
      reading--;
      begun.push(query);
      onRead();
      await synced;
    },
  });
  await until(() => begun.length >= OVERLAPPING_RUNS_MAX - 1);
  await nextTick();
  assert.deepEqual(begun, [0, ...numbers.slice(2, OVERLAPPING_RUNS_MAX)]);
  sync();
  await ended;
  assert.equal(begun.length, numbers.length);
});

test("runOverlapping() begins nothing after a failure, and waits for the runs in progress", async () => {
  const ended: number[] = [];
  const all = runOverlapping(numbers, {
    pacer: new BackgroundPacer(new SimulatedClock()),
    mustFollow: () => false,
    run: async (query, onRead) => {
      if (query === 2) throw new Error("Disk is full");
      onRead();
      await nextTick();
      ended.push(query);
    },
  });
  await assert.rejects(all, /Disk is full/);
  assert.deepEqual(ended, [0, 1]);
});
