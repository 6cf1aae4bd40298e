import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import type { Inbox } from "../../../../test/support/engine-fixture.ts";

const returning = { subscriptionId: "me", handlers: 1, heldIds: [] };

for (const end of ["kill", "restart"] as const) {
  test(`an event in progress waits for its consumer after a ${end}`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
    const before = await db.subscribe(returning);
    await db.publishRange(0, 3);
    await db.advance(200);
    assert.deepEqual(before.ids, ["e0", "e1", "e2"]);
    const heldIds = [before.received[0]?.deliveryId ?? ""];
    await db[end](1000);
    const other = await db.subscribe();
    assert.deepEqual(other.ids, ["e1", "e2"], "What was buffered is free");
    await db.advance(5000);
    await db.subscribe({ ...returning, heldIds });
    await db.advance(30_000);
    // The delivery id from before the restart is still valid.
    await db.events.settleEncoded(heldIds[0] ?? "", { ok: true });
    await other.ackAll();
    await db.advance(120_000);
    assert.deepEqual(other.ids, []);
    await db.kill();
    assert.deepEqual((await db.subscribe()).ids, [], "No lease is left");
  });
}

test("a handler may extend its lease before its consumer has resubscribed", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
  const before = await db.subscribe(returning);
  await db.publishRange(0, 2);
  await db.advance(200);
  const [inWork = "", buffered = ""] = before.received.map(({ deliveryId }) => deliveryId);
  await db.kill();
  assert.equal(await db.events.extendEncoded(inWork), 60_000);
  await assert.rejects(db.events.extendEncoded(buffered), { code: "NOT_FOUND" });
  const other = await db.subscribe();
  await db.advance(30_000);
  assert.deepEqual([other.ids, other.attempts], [["e1"], [1]]);
  await db.subscribe({ ...returning, heldIds: [inWork] });
  await db.events.settleEncoded(inWork, { ok: true });
  await db.advance(120_000);
  assert.ok(!other.ids.includes("e0"));
});

test("an event fails if its consumer does not reconnect in time", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
  await db.subscribe(returning);
  await db.publish("a");
  await db.advance(200);
  await db.kill();
  const other = await db.subscribe();
  await db.advance(10_999);
  assert.deepEqual(other.ids, []);
  await db.advance(1);
  assert.deepEqual([other.ids, other.attempts], [["a"], [2]]);
});

for (const end of ["kill", "restart"] as const) {
  for (const limits of [{}, { concurrency: 5 }]) {
    const name = `after a ${end}, with the limits ${JSON.stringify(limits)}`;
    test(`an event that never reached its consumer loses no attempt ${name}`, async (t) => {
      const topic = { ackTimeoutMs: 60_000, maxAttempts: 1 };
      const db = await EngineFixture.start(t, { topic });
      const mine = await db.subscribe({ ...returning, handlers: 2 });
      await db.events.limitGroup("g", "t", limits);
      await db.publishRange(0, 2);
      await db.advance(200);
      const heldIds = [mine.received[0]?.deliveryId ?? ""];
      await db[end]();
      const other = await db.subscribe({ ...returning, subscriptionId: "other" });
      assert.deepEqual(other.ids, [], "Only the consumer of a lease knows what it has received");
      await other.subscription.close();
      const again = await db.subscribe({ ...returning, handlers: 2, heldIds });
      await db.advance(1);
      assert.deepEqual([again.ids, again.attempts], [["e1"], [1]]);
      await db.advance(30_000);
      assert.equal(await db.events.settleEncoded(heldIds[0] ?? "", { ok: true }), 1);
      assert.deepEqual((await db.events.listDeadLetters({ topic: "t" })).items, []);
    });
  }
}

const waysToRequeue: Record<string, (db: EngineFixture, inbox: Inbox) => Promise<unknown>> = {
  "gives it back": (_, { subscription, received }) =>
    subscription.release(received.map(({ deliveryId }) => deliveryId)),
  "leaves without having started it": (_, { subscription }) => subscription.close("Closed", []),
  "reconnects without it": async (db) => {
    await db.events.pauseGroup("g", "t", true);
    await db.subscribe(returning);
  },
};

for (const [way, requeue] of Object.entries(waysToRequeue)) {
  for (const limits of [{}, { concurrency: 5 }]) {
    test(`an event has no lease if its consumer ${way}, with ${JSON.stringify(limits)}`, async (t) => {
      const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
      await db.events.limitGroup("g", "t", limits);
      const before = await db.subscribe(returning);
      await db.publishRange(0, 2);
      await db.advance(200);
      await requeue(db, before);
      await db.restart();
      await db.events.pauseGroup("g", "t", false);
      const after = await db.subscribe();
      assert.deepEqual(after.ids, ["e0", "e1"]);
      assert.deepEqual(after.attempts, [1, 1]);
    });
  }
}

test("a seek removes the group's leases", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
  await db.subscribe(returning);
  await db.publish("a");
  await db.advance(200);
  await db.events.seekGroup("g", "t", { position: "earliest" });
  await db.kill();
  assert.deepEqual((await db.subscribe()).ids, ["a"]);
});

test("quick handlers cost no rows", async (t) => {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe(returning);
  inbox.isAcking = true;
  await db.publishRange(0, 100);
  await db.advance(10);
  const { head } = db.log;
  await db.advance(1000);
  assert.equal(db.log.head, head);
});

/** Crashes the server while a handler has the event "a", before its lease is written. */
async function crashWithoutLease(t: TestContext) {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
  const before = await db.subscribe(returning);
  await db.publish("a");
  await db.advance(1);
  const id = before.received[0]?.deliveryId ?? "";
  await db.kill();
  const ack = () => db.engine.transact((tx) => [tx.keys().increment("runs"), tx.events.ack(id)]);
  return { db, id, ack };
}

test("a handler without a lease acknowledges in a transaction once, before it resubscribes", async (t) => {
  const { db, id, ack } = await crashWithoutLease(t);
  await ack();
  await assert.rejects(ack(), { code: "NOT_FOUND" });
  const after = await db.subscribe({ ...returning, heldIds: [id] });
  await db.advance(120_000);
  assert.deepEqual([after.ids, String(await db.engine.keys.get("runs"))], [[], "1"]);
});

test("a transaction is refused if the event without a lease went to another consumer", async (t) => {
  const { db, ack } = await crashWithoutLease(t);
  assert.deepEqual((await db.subscribe()).ids, ["a"]);
  await assert.rejects(ack(), { code: "NOT_FOUND" });
});

test("a progress report reserves an event without a lease until its consumer is overdue", async (t) => {
  const { db, id } = await crashWithoutLease(t);
  await db.events.reportProgress(id, "half");
  const other = await db.subscribe();
  await db.advance(9_999);
  assert.deepEqual(other.ids, []);
  await db.advance(1);
  assert.deepEqual([other.ids, other.attempts], [["a"], [1]]);
});

test("a handler acknowledges an event that was requeued when its connection broke", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 60_000 } });
  const before = await db.subscribe(returning);
  await db.publishRange(0, 2);
  await db.advance(1);
  const ids = before.received.map(({ deliveryId }) => deliveryId);
  await before.close();
  await db.engine.transact((tx) => ids.toReversed().forEach((id) => tx.events.ack(id)));
  assert.deepEqual((await db.subscribe()).ids, []);
});

test("suspendTimeouts() postpones the time to reconnect after a restart", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.publishBatch([db.event("a", db.now)]);
  await db.subscribe({ subscriptionId: "s", heldIds: [] });
  await db.advance(1000);
  await db.kill();
  const { leases } = db.engine.shardParts.topics.model;
  const resume = leases.suspendTimeouts();
  leases.suspendTimeouts()();
  const other = await db.subscribe();
  await db.advance(600_000);
  resume();
  await db.advance(9000);
  assert.deepEqual(other.ids, []);
  await db.advance(5000);
  assert.deepEqual([other.ids, other.attempts], [["a"], [2]]);
});

const losses = ["shard's takeover", "server's takeover", "disconnect"] as const;

/** Loses the consumer of an event in progress when a node has been silent for 3 s. */
async function loseConsumerWithNode(t: TestContext, loss: (typeof losses)[number]) {
  const db = await EngineFixture.start(t, { nodeSilentMs: () => 3_000.25 });
  const before = await db.subscribe(returning);
  await db.publish("a");
  await db.advance(200);
  if (loss === "disconnect") await before.close();
  else await db.kill();
  // A server suspends the timeouts while it starts its listeners.
  if (loss === "server's takeover") db.engine.shardParts.topics.model.leases.suspendTimeouts()();
  return { db, heldIds: before.received.map(({ deliveryId }) => deliveryId) };
}

for (const loss of losses) {
  test(`after a ${loss}, an event waits for a consumer that notices a silent node late`, async (t) => {
    const { db, heldIds } = await loseConsumerWithNode(t, loss);
    const other = await db.subscribe();
    await db.advance(31_000);
    await db.subscribe({ ...returning, heldIds });
    await db.advance(20_000);
    assert.deepEqual(other.ids, []);
  });

  test(`after a ${loss}, an event fails if its consumer has died with a node`, async (t) => {
    const { db } = await loseConsumerWithNode(t, loss);
    const other = await db.subscribe();
    await db.advance(32_000);
    await db.advance(2_000);
    assert.deepEqual([other.ids, other.attempts], [["a"], [2]]);
  });
}
