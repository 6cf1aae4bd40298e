import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { must } from "../../../base/assert.ts";
import { CONSUMER_RECONNECT_TIMEOUT_MS } from "../../../base/reconnect-times.ts";
import type { GroupLimits } from "../groups/group-limits.ts";

const day = 86_400_000;
const twoPerDay = { events: 2, perMs: day };
const meta = { k: "ann", partition_key: "ann" };
const onePerKey = { perKey: { tag: "k", concurrency: 1 } };
/** The options of a consumer that reconnects after a restart. */
const returning = { subscriptionId: "s", heldIds: [] };

async function limited(t: TestContext, limits: GroupLimits) {
  const db = await EngineFixture.start(t);
  await db.events.limitGroup("g", "t", limits);
  await db.events.publishBatch(Array.from("abcdefgh", (id) => db.event(id, db.now, { meta })));
  return db;
}

for (const perMs of [500, 5000, day]) {
  const rate = { events: 3, perMs };
  for (const limits of [{ rate }, { perKey: { tag: "k", rate } }]) {
    test(`unsettled starts count after a kill: ${JSON.stringify(limits)}`, async (t) => {
      const db = await limited(t, limits);
      assert.equal((await db.subscribe()).received.length, 3);
      await db.kill();
      const inbox = await db.subscribe();
      await db.advance(perMs - 1);
      assert.equal(inbox.received.length, 0);
      await db.advance(perMs / 50);
      assert.equal(inbox.received.length, 3);
    });
  }
}

test("the starts under a short rate count for a longer one after a kill", async (t) => {
  const db = await limited(t, { perKey: { tag: "k", rate: { events: 3, perMs: 500 } } });
  await db.subscribe();
  await db.events.limitGroup("g", "t", { perKey: { tag: "k", rate: { events: 4, perMs: day } } });
  await db.kill();
  const inbox = await db.subscribe();
  assert.ok(inbox.received.length <= 1, inbox.ids.join());
});

/** Sets up a consumer whose first two deliveries are waiting for the log. */
async function heldBack(t: TestContext, limits: GroupLimits = { rate: twoPerDay }) {
  const db = await limited(t, limits);
  await db.events.pauseGroup("g", "t", true);
  const inbox = await db.subscribe();
  await db.events.pauseGroup("g", "t", false);
  db.log.hold();
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, []);
  return { db, inbox };
}

test("a start that could not be stored is not sent, and does not use up the rate", async (t) => {
  const { db, inbox } = await heldBack(t);
  db.failAppend();
  db.log.release();
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, []);
  await db.advance(2000);
  assert.deepEqual(
    [inbox.ids, inbox.attempts],
    [
      ["a", "b"],
      [1, 1],
    ],
  );
});

test("a delivery that is dropped before it is sent does not use up the rate", async (t) => {
  const { db, inbox } = await heldBack(t);
  const cancelled = db.events.cancel({ topic: "t", ids: ["a"] });
  await inbox.close();
  db.log.release();
  await cancelled;
  const other = await db.subscribe();
  assert.deepEqual([inbox.ids, other.ids, other.attempts], [[], ["b", "c"], [1, 1]]);
});

for (const limits of [{ rate: twoPerDay }, { perKey: { tag: "k", rate: twoPerDay } }]) {
  const name = JSON.stringify(limits);

  test(`a start that was not sent is refunded by a graceful stop: ${name}`, async (t) => {
    const { db, inbox } = await heldBack(t, limits);
    // A server ends its subscriptions first.
    const released = inbox.subscription.release();
    db.log.release();
    await released;
    await db.restart();
    const { ids, attempts } = await db.subscribe();
    assert.deepEqual([inbox.ids, ids, attempts], [[], ["a", "b"], [1, 1]]);
    // These two events were actually sent.
    await db.restart();
    assert.deepEqual((await db.subscribe()).ids, []);
  });

  test(`events that were not sent keep their place before later ones: ${name}`, async (t) => {
    const { db, inbox } = await heldBack(t, limits);
    const released = inbox.subscription.release();
    db.log.release();
    await released;
    assert.deepEqual((await db.subscribe()).ids, ["a", "b"]);
  });

  test(`a start that waits for the log during close() is sent or refunded: ${name}`, async (t) => {
    const { db, inbox } = await heldBack(t, limits);
    const restarted = db.restart();
    await db.waitForIdle();
    db.log.release();
    await restarted;
    assert.deepEqual([...inbox.attempts, ...(await db.subscribe()).attempts], [1, 1]);
  });
}

test("a take that does not wait gets the events that a rate allows", async (t) => {
  const db = await limited(t, { rate: { events: 2, perMs: day } });
  db.log.hold();
  const { taken } = db.events.takeEncoded({ topic: "t", group: "g", count: 5, waitMs: 0 });
  await db.waitForIdle();
  db.log.release();
  assert.equal((await taken).length, 2);
});

for (const limits of [onePerKey, { concurrency: 1 }]) {
  test(`a handler holds its slot from the moment it starts: ${JSON.stringify(limits)}`, async (t) => {
    const db = await limited(t, limits);
    const { deliveryId } = must((await db.subscribe(returning)).received[0]);
    await db.kill();
    const other = await db.subscribe();
    await db.advance(1000);
    assert.deepEqual(other.ids, []);
    await db.events.settleEncoded(deliveryId, { ok: true });
    await db.waitForIdle();
    assert.deepEqual(other.ids, ["b"]);
  });

  test(`a cancelled handler keeps its slot after a kill: ${JSON.stringify(limits)}`, async (t) => {
    const db = await limited(t, limits);
    const { deliveryId } = must((await db.subscribe(returning)).received[0]);
    await db.events.cancel({ topic: "t", ids: ["a"] });
    await db.waitForIdle();
    await db.kill();
    const other = await db.subscribe();
    await db.advance(20_000);
    assert.deepEqual(other.ids, []);
    await assert.rejects(db.events.settleEncoded(deliveryId, { ok: true }), { code: "NOT_FOUND" });
    await db.waitForIdle();
    assert.deepEqual(other.ids, ["b"]);
    await db.kill();
    assert.deepEqual((await db.subscribe()).ids, ["b"]);
  });
}

test("an event that may not have reached its consumer keeps its attempt", async (t) => {
  const db = await limited(t, { concurrency: 1 });
  await db.subscribe(returning);
  await db.kill();
  const other = await db.subscribe();
  await db.advance(CONSUMER_RECONNECT_TIMEOUT_MS + 100);
  assert.deepEqual([other.ids, other.attempts], [["a"], [1]]);
});
