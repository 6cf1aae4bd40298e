import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import { EventEncoder } from "../../models/events/messages/event-encoder.ts";
import type { EncodedSubscribeOptions } from "./encoded-events.ts";
import type { EventInput } from "./events-api.ts";

test("publish() returns the event's position, or the original's for a duplicate", async (t) => {
  const db = await EngineFixture.start(t);
  const at = db.now + 5;
  const place = { partition: 0, at };
  assert.deepEqual(await db.publish("a", at), { ...place, offset: 0, duplicate: false });
  assert.deepEqual(await db.publish("b", at), { ...place, offset: 1, duplicate: false });
  assert.deepEqual(await db.publish("a", at), { ...place, offset: 0, duplicate: true });
  const again = await db.events.publish(db.event("a", at), { allowDuplicate: true });
  assert.deepEqual(again, { ...place, offset: 2, duplicate: false });
});

test("publish() of a known id returns the stored event's current due time", async (t) => {
  const db = await EngineFixture.start(t);
  const at = db.now + 1000;
  const later = db.now + 5000;
  const asked = db.now + 9000;
  const again = async () => {
    const { at: library, duplicate } = await db.publish("a", asked);
    const transaction = await db.engine.transact((tx) => tx.events.publish(db.event("a", asked)));
    const encoder = new EventEncoder();
    encoder.add(db.event("a", asked));
    const encoded = await db.events.publishEncoded(encoder.bytes.subarray(0, encoder.length));
    assert.deepEqual([duplicate, transaction.duplicate, encoded.duplicate], [true, true, true]);
    return [library, transaction.at, encoded.at];
  };
  await db.publish("a", at);
  assert.deepEqual(await again(), [at, at, at]);
  await db.events.reschedule({ topic: "t", ids: ["a"] }, later);
  assert.deepEqual(await again(), [later, later, later]);
  const twice = await db.engine.transact((tx) => {
    return [later, asked].map((each) => tx.events.publish(db.event("b", each)).at);
  });
  assert.deepEqual(twice, [later, later]);
  const inbox = await db.subscribe();
  await db.advance(6000);
  for (const { deliveryId } of inbox.deliveries) await inbox.subscription.ack(deliveryId);
  await db.events.runRetention({ maxAgeMs: 0 });
  assert.equal(await db.events.get("t", "a"), undefined);
  assert.deepEqual(await again(), [later, later, later], "of a removed event");
});

test("publishBatch() stores valid events and reports invalid ones by position", async (t) => {
  const db = await EngineFixture.start(t);
  const code = "INVALID_ARGUMENT";
  await db.publish("known");
  const receipt = await db.events.publishBatch([
    db.event("a"),
    db.event(""),
    db.event("known"),
    db.event("b"),
    db.event("c", db.now, { payload: "" }),
    db.event("d", db.now, { payload: Buffer.alloc(4 * 1024 * 1024 + 1) }),
    JSON.parse('{"topic": "t", "id": 5}'),
    null as unknown as EventInput,
  ]);
  assert.deepEqual(receipt, {
    published: 2,
    duplicates: 1,
    errors: [
      { index: 1, code, message: "Event id must have 1 to 128 characters: got 0" },
      { index: 4, code, message: "Event payload must have 1 byte or more: got 0" },
      {
        index: 5,
        code: "TOO_LARGE",
        message: "Event payload must have at most 4194304 bytes: got 4194305",
      },
      { index: 6, code, message: "Event id must be a string: got 5" },
      { index: 7, code, message: "Event must be an object: got null" },
    ],
    firstOffset: 1,
    lastOffset: 2,
  });
  const nothing = { published: 0, duplicates: 0, errors: [], firstOffset: -1, lastOffset: -1 };
  assert.deepEqual(await db.events.publishBatch([]), nothing);
  const noArray = db.events.publishBatch(null as unknown as EventInput[]);
  await assert.rejects(noArray, { code, message: "Events must be an array: got null" });
});

test("publishEncoded() stores the encoded event", async (t) => {
  const db = await EngineFixture.start(t);
  const encoder = new EventEncoder();
  encoder.add(db.event("a", db.now, { meta: { k: "v" } }));
  const bytes = encoder.bytes.subarray(0, encoder.length);
  const receipt = await db.events.publishEncoded(bytes);
  assert.deepEqual([receipt.offset, receipt.at, receipt.duplicate], [0, db.now, false]);
  assert.deepEqual((await db.events.get("t", "a"))?.meta, { k: "v" });
  const batch = Buffer.concat([Buffer.of(0x0a, bytes.length), bytes]);
  assert.equal((await db.events.publishBatchEncoded(batch)).duplicates, 1);
  // allow_duplicate is field 2.
  const allowed = Buffer.concat([batch, Buffer.of(0x10, 1)]);
  assert.equal((await db.events.publishBatchEncoded(allowed)).published, 1);
});

test("a subscription's options have bounds", async (t) => {
  const db = await EngineFixture.start(t);
  const refused: readonly Partial<EncodedSubscribeOptions>[] = [
    { credits: 0 },
    { credits: 100_001 },
    { credits: 1.5 },
    { batchSize: 0 },
    { batchSize: 1001 },
    { from: -1 },
    { from: 0.5 },
    { from: 2 ** 48 },
    { partition: 1 },
    { subscriptionId: "s".repeat(256) },
    { group: "g".repeat(256) },
  ];
  for (const options of refused) {
    const name = JSON.stringify(options).slice(0, 60);
    await assert.rejects(db.subscribe(options), hasCode("INVALID_ARGUMENT"), name);
  }
  assert.equal(db.events.counts().subscriptions, 0);
  const fine = { credits: 100_000, batchSize: 1000, from: 0, subscriptionId: "s".repeat(255) };
  await db.subscribe(fine);
});

test("a new group starts at `from`, and an existing group at its stored position", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 3);
  await db.waitForIdle();
  const idsFrom = async (options: Partial<EncodedSubscribeOptions>) => {
    const inbox = await db.subscribe(options);
    await inbox.close();
    // The event that was in progress is redelivered after the backoff.
    await db.advance(1000);
    return inbox.ids.join(" ");
  };
  assert.equal(await idsFrom({ group: "a" }), "e0 e1 e2");
  assert.equal(await idsFrom({ group: "b", from: "latest" }), "");
  assert.equal(await idsFrom({ group: "c", from: 2 }), "e2");
  assert.equal(await idsFrom({ group: "c", from: "earliest" }), "e2");
  assert.equal(await idsFrom({ group: "c", from: "earliest", replay: true }), "e0 e1 e2");
});

test("credits are capped at the database's limit, and an empty group name means private", async (t) => {
  const db = await EngineFixture.start(t, { settings: { maxCredits: 2 } });
  await db.publishRange(0, 5);
  const inbox = await db.subscribe({ credits: 100 });
  assert.deepEqual(inbox.ids, ["e0", "e1"]);
  assert.equal((await db.events.listGroups()).length, 1);
  const other = await db.subscribe({ group: "" });
  assert.deepEqual(other.ids, ["e0", "e1", "e2", "e3", "e4"]);
  assert.equal((await db.events.listGroups()).length, 1);
});

test("settleEncoded() settles by the delivery's id alone", async (t) => {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe();
  await db.publishRange(0, 2);
  await db.waitForIdle();
  const [first, second] = inbox.received.map(({ deliveryId }) => deliveryId);
  assert.equal(await db.events.settleEncoded(first ?? "", { ok: true }), 1);
  assert.equal(await db.events.settleEncoded(second ?? "", { ok: false, error: "no" }), 2);
  await assert.rejects(db.events.settleEncoded(first ?? "", { ok: true }), hasCode("NOT_FOUND"));
  assert.equal(db.events.counts().eventsInFlight, 0);
});

test("runRetention() refuses negative limits, whichever protocol passes them", async (t) => {
  const db = await EngineFixture.start(t);
  for (const limit of [{ maxAgeMs: -1 }, { maxBytes: -1 }, { minOffset: -1 }]) {
    await assert.rejects(db.events.runRetention(limit), hasCode("INVALID_ARGUMENT"));
  }
});
