import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { CallGate } from "./call-gate.ts";

test("CallGate starts calls in order, also after failures and further holds", async () => {
  const gate = new CallGate(new SimulatedClock());
  const started: number[] = [];
  gate.hold(Promise.reject(new Error("failed")));
  const calls = Array.from({ length: 2_500 }, (_, at) => {
    return gate.pass(() => {
      if (at === 3) throw new Error("invalid");
      const start = async () => void started.push(at);
      return at === 5 ? gate.after(Promise.resolve(), start) : start();
    });
  });
  assert.deepEqual(started, []);
  const outcomes = await Promise.allSettled(calls);
  assert.equal(outcomes[3]?.status, "rejected");
  assert.deepEqual(started, [...calls.keys()].toSpliced(3, 1));
  assert.equal(gate.isOpen, true);
});

test("CallGate starts a waiting call in its caller's async context", async (t) => {
  const gate = new CallGate(new SimulatedClock());
  const storage = new AsyncLocalStorage<string>();
  t.after(() => storage.disable());
  gate.hold(Promise.resolve());
  assert.equal(await storage.run("a", () => gate.pass(async () => storage.getStore())), "a");
});
