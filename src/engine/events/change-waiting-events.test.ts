/** A change by tag finds events while they move between the queue, retries and parked rows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { FiredEventEditor } from "../../models/events/changes/fired-event-editor.ts";

const selector = { topic: "t", meta: { user: "u1" } };

async function openWithBacklog(t: TestContext, count: number): Promise<EngineFixture> {
  const db = await EngineFixture.start(t, { topic: { partitions: 2 } });
  const rate = { events: 1, perMs: 3_600_000 };
  await db.events.limitGroup("g", "t", { perKey: { tag: "user", rate } });
  const events = Array.from({ length: count }, (_, n) => {
    return { ...db.event(`e${n}`, db.now), meta: { user: `u${n % 3}` } };
  });
  await db.events.publishBatch(events);
  await db.waitForIdle();
  return db;
}

/** The other events are parked. */
async function finishOnePerKey(db: EngineFixture): Promise<void> {
  const { subscription, received } = await db.subscribe();
  await db.advance(1);
  assert.equal(received.length, 3);
  await Promise.all(received.map(({ deliveryId }) => subscription.ack(deliveryId)));
  await db.advance(1);
}

for (const change of ["cancel", "reschedule"]) {
  test(`a ${change} by tag finds the events that are parked during its search`, async (t) => {
    const db = await openWithBacklog(t, 300);
    const pause = t.mock.method(db.engine.shardParts.topics.model.reads, "pause", async () => {
      pause.mock.restore();
      await finishOnePerKey(db);
    });
    const { changed } = await (change === "cancel"
      ? db.events.cancelEvents(selector)
      : db.events.rescheduleEvents(selector, db.now + 1000));
    assert.equal(pause.mock.callCount(), 1);
    assert.equal(changed, 99);
  });
}

test("a cancel by tag finds a running event that fails during its search", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("failing", db.now, { meta: selector.meta });
  await db.publish("done", db.now);
  const { subscription, received } = await db.subscribe();
  const [failing = "", done = ""] = received.map(({ deliveryId }) => deliveryId);
  await subscription.ack(done);
  const { reads } = db.engine.shardParts.topics.model;
  const run = reads.runOnTip.bind(reads);
  t.mock.method(reads, "runOnTip", (read: Parameters<typeof run>[0]) => {
    return run((...args) => subscription.nack(failing, "No").then(() => read(...args)));
  });
  assert.equal((await db.events.cancelEvents(selector)).retrying, 1);
});

test("an atomic cancel drafts parked events, and adds a dead letter that is redriven", async (t) => {
  const db = await openWithBacklog(t, 1800);
  const { received } = await db.subscribe();
  await db.advance(1);
  const dead = { ok: false, error: "No", isFinal: true } as const;
  for (const { deliveryId } of received) await db.events.settleEncoded(deliveryId, dead);
  await db.advance(1);
  const change = db.engine.atomicEventChange({ namespaceId: 0, selector });
  assert.ok(change.isNeeded);
  await change.prepare();
  assert.equal(await db.events.redriveDeadLetters({ topic: "t" }), 3);
  const lookups = t.mock.method(FiredEventEditor.prototype, "add");
  assert.equal(await db.engine.shardParts.shard.execute((tx) => change.applyPrepared(tx)), 600);
  change.release();
  assert.equal(lookups.mock.callCount(), 1);
  assert.equal((await db.events.cancelEvents({ topic: "t", prefix: "e" })).changed, 1200);
});

test("a cancel counts an event once that is parked behind a running one", async (t) => {
  const db = await openWithBacklog(t, 1500);
  await db.subscribe();
  await db.advance(1);
  const { changed, finished } = await db.events.cancelEvents({ topic: "t", prefix: "e" });
  assert.deepEqual({ changed, finished }, { changed: 1500, finished: 0 });
});
