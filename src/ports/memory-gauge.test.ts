import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryGauge } from "./memory-gauge.ts";

const MiB = 2 ** 20;

/** Returns a gauge with a budget of 256 MiB, on a system with 1,024 MiB. */
function simulatedGauge({
  collects,
  ownsProcess = collects,
}: {
  collects: boolean;
  ownsProcess?: boolean;
}) {
  const memory = { heap: 50, buffers: 0, garbage: 0, freed: 0, collections: 0 };
  let now = 0;
  const collect = (): void => {
    memory.garbage = 0;
    memory.collections++;
  };
  const gauge = new MemoryGauge({
    collect: collects ? collect : undefined,
    monotonic: () => (now += 1_000),
    systemBytes: () => 1024 * MiB,
    anonymousBytes: () => (40 + memory.heap + memory.buffers + memory.garbage + memory.freed) * MiB,
    read: () => ({
      heapBytes: memory.heap * MiB,
      bufferBytes: (memory.buffers + memory.garbage) * MiB,
      heapBytesMax: 512 * MiB,
    }),
  });
  gauge.limitTo(256 * MiB);
  if (ownsProcess) gauge.ownProcess();
  return { gauge, memory };
}

test("MemoryGauge collects garbage before it reports pressure", () => {
  const { gauge, memory } = simulatedGauge({ collects: true });
  memory.garbage = 100;
  assert.deepEqual([gauge.isHigh, memory.collections], [false, 0]);
  memory.garbage = 200;
  assert.deepEqual([gauge.isHigh, memory.collections], [false, 1]);
});

test("MemoryGauge collects again under lasting pressure only when memory has grown", () => {
  const { gauge, memory } = simulatedGauge({ collects: true });
  memory.buffers = 200;
  assert.deepEqual([gauge.isHigh, gauge.isHigh, memory.collections], [true, true, 1]);
  memory.garbage = 30;
  assert.deepEqual([gauge.isHigh, memory.collections], [true, 2]);
  memory.buffers = 0;
  assert.equal(gauge.isHigh, false);
});

test("MemoryGauge is exhausted by the limits of the system and of V8, never by the budget", () => {
  const cases = [
    { collects: true, use: { buffers: 500 }, isExhausted: false },
    { collects: true, use: { buffers: 900 }, isExhausted: true },
    { collects: true, use: { heap: 430 }, isExhausted: true },
    { collects: false, use: { garbage: 900 }, isExhausted: false },
  ];
  for (const { collects, use, isExhausted } of cases) {
    const { gauge, memory } = simulatedGauge({ collects });
    Object.assign(memory, use);
    assert.deepEqual([gauge.isHigh, gauge.isExhausted], [true, isExhausted], JSON.stringify(use));
  }
});

test("MemoryGauge is not exhausted by what a failed query has left behind", () => {
  const { gauge, memory } = simulatedGauge({ collects: true });
  memory.buffers = 900;
  assert.equal(gauge.isExhausted, true);
  Object.assign(memory, { buffers: 0, garbage: 900 });
  assert.equal(gauge.isExhausted, false);
});

test("MemoryGauge predicts exhaustion by an allocation, without counting garbage", () => {
  const { gauge, memory } = simulatedGauge({ collects: true });
  Object.assign(memory, { buffers: 600, garbage: 200 });
  assert.deepEqual([gauge.wouldExhaust(100 * MiB), gauge.wouldExhaust(300 * MiB)], [false, true]);
});

test("MemoryGauge counts freed memory and other processes toward the system's limit", () => {
  const { gauge, memory } = simulatedGauge({ collects: true });
  Object.assign(memory, { buffers: 600, freed: 100 });
  assert.equal(gauge.isExhausted, false);
  memory.freed = 300;
  assert.equal(gauge.isExhausted, true);
  memory.freed = 0;
  gauge.shareSystemWith(() => 300 * MiB);
  assert.equal(gauge.isExhausted, true);
  Object.assign(memory, { buffers: 0, freed: 600 });
  assert.deepEqual([gauge.isHigh, gauge.isExhausted], [false, false]);
});

test("in an application, MemoryGauge collects only before it reports exhaustion", () => {
  const { gauge, memory } = simulatedGauge({ collects: true, ownsProcess: false });
  memory.garbage = 700;
  assert.deepEqual([gauge.isHigh, gauge.isShort, gauge.isExhausted], [true, false, false]);
  assert.equal(memory.collections, 0);
  memory.garbage = 900;
  assert.deepEqual([gauge.isExhausted, memory.collections], [false, 1]);
  memory.buffers = 750;
  assert.deepEqual([gauge.isExhausted, gauge.wouldExhaust(64 * MiB, "bufferBytes")], [false, true]);
});
