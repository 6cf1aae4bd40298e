import assert from "node:assert/strict";
import { test } from "node:test";
import { BackgroundPacer } from "./background-pacer.ts";
import { nextSlice } from "./scheduler.ts";
import { SimulatedClock } from "./simulated-clock.ts";

/** Runs tasks that take 1 ms each, and returns how many of them ran in each turn. */
async function tasksPerTurn(run: (task: () => Promise<void>) => Promise<unknown>) {
  const base = new SimulatedClock();
  let now = 0;
  const clock = Object.assign(base, { monotonic: () => now });
  const pacer = new BackgroundPacer(clock);
  const turns = [0];
  let isRunning = true;
  const nextTurn = () => {
    turns.push(0);
    if (isRunning) setImmediate(nextTurn);
  };
  setImmediate(nextTurn);
  const order: number[] = [];
  let started = 0;
  await run(async () => {
    const number = started++;
    await pacer.admit();
    order.push(number);
    now++;
    turns.push((turns.pop() ?? 0) + 1);
  });
  isRunning = false;
  assert.deepEqual(order, [...order.keys()]);
  return turns.filter((count) => count > 0);
}

test("BackgroundPacer spreads tasks that become ready together over turns, in order", async () => {
  const turns = await tasksPerTurn((task) => Promise.all(Array.from({ length: 200 }, task)));
  assert.equal(
    turns.reduce((sum, count) => sum + count),
    200,
  );
  assert.ok(Math.max(...turns) <= 8, turns.join(" "));
});

test("BackgroundPacer gives a sequence of tasks a slice of each turn", async () => {
  const turns = await tasksPerTurn(async (task) => {
    for (let count = 0; count < 200; count++) await task();
  });
  assert.deepEqual([turns[0], new Set(turns.slice(1, -1))], [4, new Set([8])]);
});

test("waiting tasks get two thirds of the time beside many long queries", async () => {
  let now = 0;
  const clock = Object.assign(new SimulatedClock(), { monotonic: () => now });
  const pacer = new BackgroundPacer(clock);
  let tasksMs = 0;
  const task = async () => {
    for (; now < 1200; now++, tasksMs++) await pacer.admit();
  };
  const query = async () => {
    for (; now < 1200; now += 4) await nextSlice(clock);
  };
  await Promise.all([task, query].flatMap((run) => Array.from({ length: 10 }, run)));
  assert.ok(tasksMs / now > 0.6 && tasksMs / now < 0.8, `${tasksMs} of ${now} ms`);
});
