import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { HANDLER_STARTS_MS, HandlerStartQueue } from "./handler-start-queue.ts";

/** Runs four handlers concurrently and returns their steps in execution order. */
async function orderOf(t: TestContext, handler: (say: (text: string) => void) => unknown) {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 4);
  const said: string[] = [];
  const worker = db.events.work({ topic: "t", concurrency: 4 }, async ({ id }) => {
    said.push(`${id} begins`);
    await handler((text) => said.push(`${id} ${text}`));
  });
  await db.waitForIdle();
  await worker.close();
  return said;
}

test("a handler that need not wait is done before the next one begins", async (t) => {
  const said = await orderOf(t, async (say) => {
    for (let step = 0; step < 10; step++) await undefined;
    say("ends");
  });
  assert.deepEqual(
    said,
    [0, 1, 2, 3].flatMap((n) => [`e${n} begins`, `e${n} ends`]),
  );
});

test("a handler that waits for the event loop lets the others begin", async (t) => {
  const said = await orderOf(t, async (say) => {
    await new Promise((resolve) => setImmediate(resolve));
    say("ends");
  });
  assert.deepEqual(said.slice(0, 4), ["e0 begins", "e1 begins", "e2 begins", "e3 begins"]);
  assert.equal(said.length, 8);
});

test("handlers start one at a time, in request order", async () => {
  const turns = new HandlerStartQueue(new SimulatedClock());
  const seen: string[] = [];
  const a = {};
  const b = {};
  turns.begin(a);
  for (const name of ["first", "second", "third"]) {
    turns.next(() => {
      seen.push(`${name} ${turns.isStarting}`);
      if (name === "second") turns.begin(b);
    });
  }
  assert.equal(turns.isStarting, true);
  turns.end(b);
  assert.equal(turns.isStarting, true, "Another one has begun");
  turns.end(a);
  assert.equal(turns.isStarting, false);
  await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(seen, ["first false", "second false", "third false"]);
  assert.equal(turns.isStarting, false);
});

test("HandlerStartQueue lets the event loop run between many starts, and keeps their order", async () => {
  let now = 0;
  const queue = new HandlerStartQueue(
    Object.assign(new SimulatedClock(), { monotonic: () => now }),
  );
  const order: number[] = [];
  const startedBeforeTurn = new Promise((resolve) => setImmediate(() => resolve(order.length)));
  const starts = Array.from({ length: 3 * HANDLER_STARTS_MS }, async (_, number) => {
    await new Promise<void>((resolve) => queue.next(resolve));
    order.push(number);
    now++;
  });
  await Promise.all(starts);
  assert.equal(await startedBeforeTurn, HANDLER_STARTS_MS);
  assert.deepEqual(order, [...starts.keys()]);
});
