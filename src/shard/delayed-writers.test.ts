import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { DelayedWriters } from "./delayed-writers.ts";

test("writers keep their order through several transactions and a wait for storage", async () => {
  const delays = ["transaction", "transaction", "storage"].map((kind) => {
    let end!: () => void;
    return { kind, ended: new Promise<void>((resolve) => (end = resolve)), end };
  });
  const delayOf = (kind: string) => () => (delays[0]?.kind === kind ? delays[0].ended : undefined);
  const writers = new DelayedWriters(new SimulatedClock(), {
    transaction: delayOf("transaction"),
    storage: delayOf("storage"),
  });
  const order: number[] = [];
  for (const n of [1, 2, 3]) {
    void writers.wait("request")?.then(() => order.push(n));
    assert.equal(order.length, 0);
    delays.shift()?.end();
    await nextTurn();
  }
  assert.deepEqual([order, writers.wait("request")], [[1, 2, 3], undefined]);
});

test("a transaction that begins while writers wait for storage delays the remaining ones", async () => {
  const ends: (() => void)[] = [];
  const delays: Record<string, Promise<void> | undefined> = {};
  const begin = (kind: string): void => {
    delays[kind] = new Promise((resolve) => ends.push(() => resolve((delays[kind] = undefined))));
  };
  const writers = new DelayedWriters(new SimulatedClock(), {
    transaction: () => delays["transaction"],
    storage: () => delays["storage"],
  });
  const order: number[] = [];
  begin("storage");
  void writers.wait("request")?.then(() => begin("transaction"));
  for (const n of [1, 2]) void writers.wait("request")?.then(() => order.push(n));
  ends.shift()?.();
  await nextTurn();
  assert.deepEqual([order, writers.isPacing], [[], true]);
  ends.shift()?.();
  await nextTurn();
  assert.deepEqual([order, writers.isPacing], [[1, 2], false]);
});

test("writers of two kinds that continue together each keep their place", async (t) => {
  let end!: () => void;
  let room: Promise<void> | undefined = new Promise((resolve) => (end = resolve));
  const delays = { transaction: () => undefined, storage: () => room };
  const writers = new DelayedWriters(new SimulatedClock(), delays);
  const written = (["bulk", "request", "bulk", "request"] as const).map(async (kind) => {
    await writers.wait(kind);
    await Promise.resolve();
    const again = writers.wait(kind);
    writers.noteOperation();
    return again;
  });
  room = undefined;
  const waits = t.mock.method(writers, "wait").mock;
  end();
  await Promise.all(written);
  assert.ok(waits.calls.every(({ result }) => result === undefined));
});
