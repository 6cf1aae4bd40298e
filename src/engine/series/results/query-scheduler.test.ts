import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { QueryScheduler } from "./query-scheduler.ts";

test("one query resumes per tick, and a light query finishes while heavy ones run", async () => {
  const clock = new SimulatedClock();
  const turns = new QueryScheduler(clock);
  const counts = { all: 0, isOver: false };
  const heavy = Array.from({ length: 20 }, async () => {
    const pause = turns.join();
    let own = 0;
    for (; !counts.isOver; own++) {
      await pause();
      counts.all++;
    }
    return own;
  });
  while (counts.all < 1000) await new Promise<void>((resolve) => clock.soon(resolve));
  const before = counts.all;
  const pause = turns.join();
  for (let step = 0; step < 5; step++) await pause();
  const others = counts.all - before;
  assert.ok(others <= 5, `${others} steps of others before 5 of its own`);
  counts.isOver = true;
  const shares = await Promise.all(heavy);
  assert.ok(Math.max(...shares) - Math.min(...shares) <= 10, "all have about as many turns");
});

test("long queries make progress even if new queries keep arriving", async () => {
  const turns = new QueryScheduler(new SimulatedClock());
  const counts = { others: 0, isOver: false };
  const old = (async () => {
    const pause = turns.join();
    for (let step = 0; step < 100; step++) await pause();
    counts.isOver = true;
  })();
  while (!counts.isOver) {
    await turns.join()();
    counts.others++;
    assert.ok(counts.others < 1000);
  }
  await old;
});
