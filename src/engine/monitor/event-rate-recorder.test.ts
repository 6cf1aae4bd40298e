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
