import assert from "node:assert/strict";
import { test } from "node:test";
import { AdaptivePrefetchWindow } from "./adaptive-prefetch-window.ts";

function newPace(batch?: number): AdaptivePrefetchWindow {
  return new AdaptivePrefetchWindow({ windowMax: 1000, batch, ackTimeoutMs: 30_000 });
}

interface Consumer {
  readonly handlers: number;
  readonly workMs: number;
  readonly forMs: number;
}

/**
 * Simulates a consumer with an endless backlog and a network delay of half a millisecond. Each
 * handler takes `workMs` per event. Returns the window size after each acknowledgement.
 */
function play(pace: AdaptivePrefetchWindow, { handlers, workMs, forMs }: Consumer): number[] {
  const windows: number[] = [];
  /** Track when each handler becomes free, and when each sent event will be acknowledged. */
  const free = Array.from({ length: handlers }, () => 0);
  const done: number[] = [];
  for (let now = 0; now < forMs;) {
    while (done.length < pace.window) {
      const next = free.indexOf(Math.min(...free));
      free[next] = Math.max(now + 0.25, free[next] as number) + workMs;
      done.push((free[next] as number) + 0.25);
    }
    now = done.shift() as number;
    pace.acknowledged(1, { now, workMs, isFull: true });
    windows.push(pace.window);
  }
  return windows;
}

const average = (numbers: readonly number[]): number => {
  return numbers.reduce((sum, each) => sum + each, 0) / numbers.length;
};

test("a new consumer gets a few events, one by one", () => {
  const pace = newPace();
  assert.deepEqual([pace.window, pace.batch], [4, 1]);
  assert.equal(
    new AdaptivePrefetchWindow({ windowMax: 2, batch: undefined, ackTimeoutMs: 1 }).window,
    2,
  );
});

test("a fast consumer reaches the maximum window", () => {
  assert.equal(play(newPace(), { handlers: 1, workMs: 0.01, forMs: 100 }).at(-1), 1000);
});

test("a slow consumer holds little more than it works on", () => {
  for (const workMs of [60, 200, 10_000]) {
    const windows = play(newPace(), { handlers: 1, workMs, forMs: workMs * 400 });
    const settled = average(windows.slice(100));
    assert.ok(settled < 1.5, `${workMs} ms: ${settled} events`);
  }
});

test("a consumer with many handlers gets as many events", () => {
  const windows = play(newPace(), { handlers: 50, workMs: 1000, forMs: 200_000 });
  const settled = average(windows.slice(2000));
  assert.ok(settled >= 45 && settled < 90, `${settled} events`);
});

test("deliveries grow while they take a small fraction of the timeout", () => {
  const pace = newPace();
  for (let now = 0; now < 20; now++) {
    pace.acknowledged(pace.batch, { now, workMs: pace.batch * 0.001, isFull: false });
  }
  assert.equal(pace.batch, 500);
  pace.acknowledged(500, { now: 5020, workMs: 5000, isFull: false });
  assert.equal(pace.batch, 50);
  pace.failed();
  assert.equal(pace.batch, 1);
});

test("a consumer that requested a batch size gets that size", () => {
  const pace = newPace(100);
  assert.equal(pace.batch, 100);
  pace.acknowledged(100, { now: 90_000, workMs: 90_000, isFull: false });
  pace.failed();
  assert.equal(pace.batch, 100);
});

test("allow() raises the window at once, up to the maximum", () => {
  const pace = newPace();
  pace.allow(100);
  assert.equal(pace.window, 100);
  pace.allow(50);
  assert.equal(pace.window, 100);
  pace.allow(100_000);
  assert.equal(pace.window, 1000);
});

test("a consumer that requested very many credits starts with larger deliveries", () => {
  const options = { windowMax: 100_000, batch: undefined, ackTimeoutMs: 30_000 };
  const pace = new AdaptivePrefetchWindow({ ...options, credits: 100_000 });
  assert.equal(pace.batch, 100);
  pace.failed();
  assert.equal(pace.batch, 1);
  assert.equal(new AdaptivePrefetchWindow({ ...options, credits: 1000 }).batch, 1);
});
