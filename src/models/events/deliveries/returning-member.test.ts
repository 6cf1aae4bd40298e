import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";

const returning = { subscriptionId: "me", handlers: 1, heldIds: [] };

for (const [state, waitMs] of [
  ["waits", 0],
  ["was sent to the old stream", 2_000],
] as const) {
  test(`a consumer that changes streams gets the retry that ${state}`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
    const before = await db.subscribe(returning);
    await db.publish("a");
    await db.advance(1);
    const id = before.received[0]?.deliveryId ?? "";
    await db.events.settleEncoded(id, { ok: false, error: "no" });
    await db.advance(waitMs);
    const after = await db.subscribe({ ...returning, heldIds: [id] });
    await db.advance(2_000);
    assert.deepEqual([after.ids, after.attempts], [["a"], [2]]);
  });
}
