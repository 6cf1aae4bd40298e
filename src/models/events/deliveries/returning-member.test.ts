import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import type { DeliveryOutcome } from "./delivery-outcome-writer.ts";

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

const failed = { ok: false, error: "no", delayMs: 500 } as const;
const postponed = { ...failed, isPostponed: true } as const;

const histories: Record<string, readonly [outcomes: DeliveryOutcome[], nextAttempt: number]> = {
  failed: [[failed], 2],
  "was postponed": [[postponed], 1],
  "failed twice": [[failed, failed], 3],
  "failed, and was then postponed": [[failed, postponed], 2],
  "was postponed twice": [[postponed, postponed], 1],
};

for (const [history, [outcomes, nextAttempt]] of Object.entries(histories)) {
  for (const downMs of [0, 1_000]) {
    test(`a consumer that is back after ${downMs} ms does not hold an event that ${history}`, async (t) => {
      const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
      const before = await db.subscribe(returning);
      await db.publish("a");
      let id = "";
      for (const outcome of outcomes) {
        await db.advance(600);
        id = before.received.at(-1)?.deliveryId ?? "";
        await db.events.settleEncoded(id, outcome);
      }
      await db.kill(downMs);
      await assert.rejects(db.events.reportProgress(id, "late"), { code: "NOT_FOUND" });
      const after = await db.subscribe({ ...returning, heldIds: [id] });
      await db.advance(500);
      assert.deepEqual([after.ids, after.attempts], [["a"], [nextAttempt]]);
    });
  }
}

test("a consumer keeps a retry that had no lease yet when the server crashed", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
  const before = await db.subscribe(returning);
  await db.publish("a");
  await db.advance(1);
  await db.events.settleEncoded(before.received[0]?.deliveryId ?? "", failed);
  await db.advance(510);
  assert.deepEqual(before.attempts, [1, 2]);
  await db.kill();
  const after = await db.subscribe({
    ...returning,
    heldIds: [before.received[1]?.deliveryId ?? ""],
  });
  await db.advance(30_000);
  assert.deepEqual(after.ids, []);
});
