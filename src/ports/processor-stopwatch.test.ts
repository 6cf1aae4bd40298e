import assert from "node:assert/strict";
import { test } from "node:test";
import { ProcessorStopwatch } from "./processor-stopwatch.ts";

test("ProcessorStopwatch counts neither waiting nor the work of other threads", () => {
  const time = { elapsed: 500, processor: 90 };
  const clock = { monotonic: () => time.elapsed, processorMs: () => time.processor };
  const stopwatch = new ProcessorStopwatch(clock);
  for (const [elapsed, processor, counted] of [
    [1_000, 1_000, 1_000],
    [60_000, 30, 30],
    [100, 400, 100],
    [5, 0, 5],
  ] as const) {
    const since = stopwatch.read();
    time.elapsed += elapsed;
    time.processor += processor;
    assert.equal(stopwatch.read() - since, counted);
  }
});

test("ProcessorStopwatch does not count other threads that run while this one waits", () => {
  const time = { elapsed: 0, thread: 0 };
  const elapsed = () => time.elapsed;
  const clock = { monotonic: elapsed, processorMs: elapsed, threadMs: () => time.thread };
  const stopwatch = new ProcessorStopwatch(clock);
  const since = stopwatch.read();
  Object.assign(time, { elapsed: 300, thread: 60 });
  assert.equal(stopwatch.read() - since, 60);
});
