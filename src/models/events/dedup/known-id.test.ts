import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import type { Inbox } from "../../../../test/support/engine-fixture.ts";
import { ageDedupIndex, eventsModelOf } from "../../../../test/support/old-ids.ts";
import { REPLACED_ENTRIES_PER_ID_MAX } from "./dedup.ts";

const hour = 3_600_000;
const grace = hour / 100;
const wait = 20 * hour;

function start(t: TestContext, more = {}): Promise<EngineFixture> {
  const topic = { dedupTtlMs: hour, ackTimeoutMs: wait, maxAttempts: 2, ...more };
  return EngineFixture.start(t, { topic });
}

async function isKnown(db: EngineFixture): Promise<boolean> {
  return eventsModelOf(db).changes.isKnown("t", Buffer.from("a"));
}

async function fail(db: EngineFixture, inbox: Inbox, delayMs: number): Promise<void> {
  await db.waitForIdle();
  const [{ deliveryId } = { deliveryId: "" }] = inbox.take();
  await db.events.settleEncoded(deliveryId, { ok: false, error: "no", delayMs });
}

/** Each function keeps the event "a" in the named state at least until `wait` has passed. */
const unfinished: Record<string, [string, (db: EngineFixture) => Promise<unknown>]> = {
  pending: ["pending", (db) => db.publish("a", db.now + wait)],
  "due in a topic without groups": ["ready", (db) => db.publish("a")],
  "due and not taken": [
    "ready",
    (db) => db.events.createGroup("g", "t").then(() => db.publish("a")),
  ],
  "finished by one of two groups": [
    "ready",
    async (db) => {
      await db.events.createGroup("g", "t");
      (await db.subscribe({ group: "other" })).isAcking = true;
      await db.publish("a");
      await db.waitForIdle();
    },
  ],
  "waiting for a retry": [
    "retrying",
    async (db) => {
      const inbox = await db.subscribe();
      await db.publish("a");
      await fail(db, inbox, wait);
    },
  ],
  parked: [
    "ready",
    async (db) => {
      (await db.subscribe()).isAcking = true;
      const perKey = { tag: "user", rate: { events: 1, perMs: wait - hour } };
      await db.events.limitGroup("g", "t", { perKey });
      for (const id of ["first", "a"]) await db.publish(id, db.now, { meta: { user: "ann" } });
      await db.waitForIdle();
    },
  ],
};

for (const [name, [state, prepare]] of Object.entries(unfinished)) {
  for (const retentionMs of [1, 0]) {
    test(`an id is known while its event is ${name}, retentionMs ${retentionMs}`, async (t) => {
      const db = await start(t, { retentionMs });
      const end = db.now + wait;
      await prepare(db);
      for (const between of [async () => {}, () => db.kill(), () => db.restart()]) {
        await ageDedupIndex(db, 2 * hour);
        await between();
        assert.equal((await db.publish("a")).duplicate, true);
        assert.equal(await db.events.eventState("t", "a"), state);
        assert.equal(String((await db.events.get("t", "a"))?.payload), "payload of a");
      }
      await ageDedupIndex(db, end - db.now);
      const inbox = await db.subscribe();
      assert.deepEqual(inbox.ids, ["a"]);
      await inbox.ackAll();
      await ageDedupIndex(db, hour - 1);
      await db.kill();
      assert.equal(await isKnown(db), true);
      await ageDedupIndex(db, state === "pending" ? grace + 1 : 1);
      assert.equal(await isKnown(db), false);
      await ageDedupIndex(db, 3 * hour);
      assert.equal(eventsModelOf(db).dedup.index.entries, 0);
      const [partition] = await db.events.listPartitions("t");
      assert.equal(partition?.bytes === 0, retentionMs > 0);
    });
  }

  for (const dedupTtlMs of [hour, 0]) {
    test(`an old event that is ${name} is replaced, dedupTtlMs ${dedupTtlMs}`, async (t) => {
      const db = await start(t, { retentionMs: 1, dedupTtlMs });
      await prepare(db);
      await ageDedupIndex(db, 3 * hour);
      await db.kill();
      const event = db.event("a", db.now + wait);
      const receipt = await db.engine.transact((tx) => tx.events.publish(event, { replace: true }));
      assert.equal(receipt.replaced, state);
      assert.equal(await db.events.cancel({ topic: "t", ids: ["a"] }), 1);
      assert.equal(await isKnown(db), false);
    });
  }
}

test("an id is known while a handler has its event, and for dedupTtlMs afterwards", async (t) => {
  const db = await start(t);
  const inbox = await db.subscribe();
  await db.publish("a");
  await ageDedupIndex(db, 5 * hour);
  assert.equal((await db.publish("a")).duplicate, true);
  await inbox.ackAll();
  await ageDedupIndex(db, hour - 1);
  assert.equal((await db.publish("a")).duplicate, true);
  await db.advance(1);
  assert.equal((await db.publish("a")).duplicate, false);
});

test("a job that is scheduled far ahead runs once, although a sweep repeats it", async (t) => {
  const day = 24 * hour;
  const db = await start(t, { dedupTtlMs: 7 * day, retentionMs: hour });
  const inbox = await db.subscribe();
  inbox.isAcking = true;
  const at = db.now + 30 * day;
  for (let sweep = 0; sweep <= 37; sweep++) {
    assert.equal((await db.publish("a", at)).duplicate, sweep > 0, `day ${sweep}`);
    await ageDedupIndex(db, day);
  }
  assert.deepEqual([inbox.ids, await isKnown(db)], [["a"], false]);
});

test("the id of a dead letter expires, and is known again after a redrive", async (t) => {
  const db = await start(t, { retentionMs: 1 });
  const inbox = await db.subscribe();
  await db.publish("a");
  await fail(db, inbox, 3 * hour);
  await ageDedupIndex(db, 3 * hour);
  await inbox.nackAll("no");
  await ageDedupIndex(db, hour - 1);
  assert.equal(await isKnown(db), true);
  await ageDedupIndex(db, 5 * hour);
  assert.equal(await isKnown(db), false);
  await db.events.redriveDeadLetters({ topic: "t" });
  await db.kill();
  assert.equal(await isKnown(db), true);
  assert.equal(await db.events.cancel({ topic: "t", ids: ["a"] }), 1);
});

test("ids expire in a topic that only private subscriptions consume", async (t) => {
  const db = await start(t);
  (await db.subscribe({ group: "" })).isAcking = true;
  await db.publish("a");
  await ageDedupIndex(db, hour);
  await db.kill();
  assert.equal(await isKnown(db), true);
  await db.publish("unseen");
  await ageDedupIndex(db, 2 * hour);
  assert.equal((await db.publish("a")).duplicate, false);
  assert.equal((await db.publish("unseen")).duplicate, true);
});

test("with a dedupTtlMs of 0, cancelling an id cancels all of its unfinished events", async (t) => {
  const db = await start(t, { dedupTtlMs: 0 });
  for (const count of [3, 100]) {
    for (let k = 0; k < count; k++) await db.publish("a", db.now + (k % 2) * hour);
    assert.equal(await db.events.cancel({ topic: "t", ids: ["a"] }), count);
  }
});

test("an id that is replaced again and again has few entries, and stays known", async (t) => {
  const db = await start(t);
  (await db.subscribe()).isAcking = true;
  for (let k = 0; k < 80; k++) {
    await db.events.publish(db.event("a"), { replace: true });
    await db.waitForIdle();
  }
  await db.events.publish(db.event("a", db.now + wait), { replace: true });
  for (const between of [async () => {}, () => db.kill()]) {
    await between();
    const { entries } = eventsModelOf(db).dedup.index;
    assert.ok(entries <= REPLACED_ENTRIES_PER_ID_MAX + 1, `${entries} entries`);
  }
  await db.advance(2 * hour);
  assert.equal((await db.publish("a")).duplicate, true);
});
