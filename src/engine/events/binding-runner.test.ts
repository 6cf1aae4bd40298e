import assert from "node:assert/strict";
import { test } from "node:test";
import { EventsShard } from "../../../test/support/events-shard.ts";
import { until } from "../../../test/support/until.ts";
import type { Delivery } from "../../models/events/groups/group.ts";
import { BackgroundPacer } from "../../ports/background-pacer.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { BindingRunner, BindingGroupConsumer } from "./binding-runner.ts";

test("BindingRunner stops old bindings before it starts new ones, and keeps the rest", async () => {
  const calls: string[] = [];
  const start = (key: string) => {
    calls.push(`start ${key}`);
    return { stop: async () => void calls.push(`stop ${key}`) };
  };
  const wanted = (...keys: string[]) => new Map(keys.map((key) => [key, () => start(key)]));
  const runner = new BindingRunner();
  runner.update(wanted("a", "b"));
  runner.update(wanted("b", "c"));
  await runner.stopAll();
  assert.deepEqual(calls, ["start a", "start b", "stop a", "start c", "stop b", "stop c"]);
  assert.equal(runner.running.size, 0);
});

test("BindingGroupConsumer gets earlier events one by one, and none after it has left", async () => {
  const events = await EventsShard.open({ partitions: 1 });
  const { clock, model } = events;
  const event = (id: string) => {
    return { topic: "orders", id, at: clock.now(), payload: Buffer.from(id), meta: {} };
  };
  await events.publish([event("1"), event("2")]);
  const sizes: number[] = [];
  const deliver = (delivery: Delivery): boolean => {
    sizes.push(delivery.events.length);
    member.settle(delivery, { ok: true });
    return true;
  };
  const flow = { credits: 9, handlers: 9 };
  const options = { model, topic: "orders", group: "g", warn: assert.fail, ...flow };
  const member = new BindingGroupConsumer(options, { deliver, ended: assert.fail });
  await clock.advance(1000);
  await member.leave();
  await events.publish([event("3")]);
  await clock.advance(1000);
  assert.deepEqual(sizes, [1, 1]);
  await events.close();
});

test("BindingRunner with a pacer starts many bindings later, if they are still wanted", async () => {
  const runner = new BindingRunner(new BackgroundPacer(new SimulatedClock()));
  const keys = Array.from({ length: 100 }, (_, n) => `b${n}`);
  const wanted = (some: string[]) =>
    new Map(some.map((key) => [key, () => ({ stop: async () => {} })]));
  runner.update(wanted(keys));
  assert.ok(runner.running.size > 0 && runner.running.size < 10);
  runner.update(wanted(keys.slice(50)));
  await until(() => runner.running.size >= 50);
  assert.deepEqual([...runner.running.keys()], keys.slice(50));
});

test("BindingRunner with a pacer stops many bindings over several turns, each once", async () => {
  const runner = new BindingRunner(new BackgroundPacer(new SimulatedClock()));
  const keys = Array.from({ length: 100 }, (_, n) => `b${n}`);
  const stopped: string[] = [];
  const start = (key: string) => () => ({ stop: async () => void stopped.push(key) });
  runner.update(new Map(keys.map((key) => [key, start(key)])));
  await until(() => runner.running.size === keys.length);
  const all = runner.stopAll();
  assert.ok(stopped.length < 10, `${stopped.length} at once`);
  runner.stop(`b${stopped.length}`);
  await all;
  assert.deepEqual(stopped, keys);
});
