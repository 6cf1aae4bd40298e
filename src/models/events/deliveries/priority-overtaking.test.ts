import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";

test("urgent events may double an adaptive window, but never exceed requested credits", async (t) => {
  const paced = { topic: "t", group: "g", batchSize: 1, handlers: 2, heldIds: [] };
  for (const [options, urgent] of [
    [{ takesByPriority: true }, 6],
    [{ takesByPriority: true, credits: 6 }, 0],
    [{}, 0],
  ] as const) {
    const db = await EngineFixture.start(t);
    let received = 0;
    const subscriber = { deliver: () => ++received > 0, ended: () => {} };
    const subscription = await db.events.subscribeEncoded({ ...paced, ...options }, subscriber);
    subscription.allow(6);
    await db.publishRange(0, 20);
    await db.waitForIdle();
    const ids = Array.from({ length: 20 }, (_, k) => `urgent${k}`);
    await db.events.publishBatch(ids.map((id) => db.event(id, db.now, { priority: 9 })));
    await db.waitForIdle();
    assert.equal(received, 6 + urgent, JSON.stringify(options));
  }
});
