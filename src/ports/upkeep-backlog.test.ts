import assert from "node:assert/strict";
import { test } from "node:test";
import { nextSlice } from "./scheduler.ts";
import { SimulatedClock } from "./simulated-clock.ts";
import { DEBT_MAX, takeFrom, UpkeepBacklog } from "./upkeep-backlog.ts";

function setUp(items: number) {
  const clock = new SimulatedClock();
  const backlog = new UpkeepBacklog(clock, "cleanup");
  const state = { items };
  function* remove(): Generator<number, void> {
    for (; state.items > 0; yield 100) state.items -= 100;
  }
  return { clock, backlog, state, remove };
}

test("a backlog shrinks although a writer adds ten times as much per turn as a slice removes", async () => {
  const { clock, backlog, state, remove } = setUp(50_000);
  const drained = backlog.drain(takeFrom([0], remove));
  for (let writes = 0; state.items > 0; writes++) {
    assert.ok(writes < 10 && state.items <= 60_000, `${state.items} after ${writes} writes`);
    state.items += 10_000;
    backlog.added(10_000);
    await nextSlice(clock);
    await backlog.room();
  }
  await drained;
  assert.equal(backlog.room(), undefined);
});

test("a backlog that nobody adds to delays no writer", async () => {
  const { clock, backlog, state, remove } = setUp(20_000);
  const drained = backlog.drain(takeFrom([0], remove));
  for (; state.items > 0; await nextSlice(clock)) assert.equal(backlog.room(), undefined);
  await drained;
});

test("writers continue while the cleanup waits for something else, or has failed", async () => {
  const { clock, backlog } = setUp(0);
  let fail = (_error: Error): void => {};
  const locked = new Promise<void>((_resolve, reject) => (fail = reject));
  async function* remove(): AsyncGenerator<number, void> {
    for (let step = 0; step < 5; step++) yield 1_000;
    await locked;
  }
  const drained = backlog.drain(takeFrom([0], remove));
  backlog.added(100 * DEBT_MAX);
  await nextSlice(clock);
  await (backlog.room() ?? assert.fail("Writers must wait"));
  assert.equal(backlog.room(), undefined);
  fail(new Error("Lock lost"));
  await assert.rejects(drained, /Lock lost/);
  assert.equal(backlog.isBehind, false);
});

test("tasks take turns, one step each", async () => {
  const { backlog } = setUp(0);
  let order = "";
  function* steps(text: string): Generator<number, void> {
    for (const letter of text) yield (order += letter).length;
  }
  await backlog.drain(takeFrom(["aaaaaa", "b", "cc"], steps));
  assert.equal(order, "aabacacaa");
});

test("a task that waits for the disk lets others run, and continues in a turn of its own", async () => {
  const { clock, backlog } = setUp(0);
  const durable = nextSlice(clock);
  const order: string[] = [];
  async function* steps(name: string): AsyncGenerator<number, void> {
    order.push(`${name} writes`);
    await backlog.waitForDisk(durable);
    order.push(`${name} continues`);
    for (let hop = 0; hop < 20; hop++) await Promise.resolve();
    yield order.push(`${name} yields`);
  }
  await backlog.drain(takeFrom(["a", "b"], steps));
  assert.equal(order.join(), "a writes,b writes,a continues,a yields,b continues,b yields");
});

test("a lost write fails the task that has waited for it", async () => {
  const { backlog } = setUp(0);
  async function* steps(): AsyncGenerator<number, void> {
    await backlog.waitForDisk(Promise.reject(new Error("Write lost")));
    yield 1;
  }
  await assert.rejects(backlog.drain(takeFrom([0, 1], steps)), /Write lost/);
});
