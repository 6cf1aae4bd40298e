import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import { RATE_POINTS_PER_INTERVAL_MAX } from "./event-rate-recorder.ts";

test("rates without a topic are the sum over the namespace, of any number of topics", async (t) => {
  const db = await EngineFixture.start(t);
  const { engine } = db;
  await engine.namespaces.create("other");
  const groups = Array.from({ length: RATE_POINTS_PER_INTERVAL_MAX }, (_, at) => `g${at}`);
  await db.publish("first", T0);
  await Promise.all(groups.map((group) => db.events.createGroup(group, "t")));
  engine.monitors.recordRates(10_000);
  for (const topic of ["u", "v"]) await db.publish("x", T0 + 60_000, { topic });
  await engine.eventsOf("other").publish(db.event("x", T0 + 60_000));
  await db.advance(10_000);
  for (;;) {
    await db.advance(1);
    const rates = await engine.monitors.of("global").rates({ from: T0, to: T0 + 10_000, bins: 1 });
    if (rates.pending[0] === 0) continue;
    return assert.deepEqual([rates.published, rates.pending], [[0.2], [2]]);
  }
});

test("the sum follows topics that have only had pending events for a while", async (t) => {
  const db = await EngineFixture.start(t);
  const { engine } = db;
  const groups = Array.from({ length: RATE_POINTS_PER_INTERVAL_MAX }, (_, at) => `g${at}`);
  await db.publish("first", T0);
  await Promise.all(groups.map((group) => db.events.createGroup(group, "t")));
  await db.publish("x", T0 + 35_000, { topic: "u" });
  for (const id of ["x", "y"]) await db.publish(id, T0 + 900_000, { topic: "v" });
  engine.monitors.recordRates(10_000);
  /** Returns the pending events at the end of the next interval, and those published in it. */
  const next = async () => {
    const from = db.clock.now() - (db.clock.now() % 10_000);
    await db.advance(from + 10_000 - db.clock.now());
    for (;;) {
      await db.advance(1);
      const rates = await engine.monitors.of("global").rates({ from, to: from + 10_000, bins: 1 });
      if (rates.pending[0] !== 0) return [rates.pending[0], 10 * (rates.published[0] ?? 0)];
    }
  };
  for (const pending of [3, 3, 3, 2, 2]) assert.deepEqual(await next(), [pending, 0]);
  await db.events.cancel({ topic: "v", ids: ["x"] });
  await db.publish("z", T0 + 900_000, { topic: "v" });
  assert.deepEqual(await next(), [2, 1]);
  assert.deepEqual(await next(), [2, 0]);
  await db.events.cancel({ topic: "v", ids: ["y"] });
  assert.deepEqual(await next(), [1, 0]);
});
