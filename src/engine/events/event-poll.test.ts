import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture, waitForIdle } from "../../../test/support/engine-fixture.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import type { EncodedDelivery } from "./encoded-events.ts";
import type { EventPollHandle, EventPollOptions } from "./event-poll.ts";

const forEver = Number.POSITIVE_INFINITY;

function ask(db: EngineFixture, options: Partial<EventPollOptions> = {}): EventPollHandle {
  return db.events.takeEncoded({ topic: "t", group: "g", count: 1, waitMs: 0, ...options });
}

/** "id@attempt" of each delivery. */
function shown(deliveries: readonly EncodedDelivery[]): string {
  return deliveries
    .flatMap(({ attempt, events }) => events.map((each) => `${decodeEvent(each).id}@${attempt}`))
    .join(" ");
}

async function take(db: EngineFixture, options: Partial<EventPollOptions> = {}): Promise<string> {
  return shown(await ask(db, options).taken);
}

test("takeEncoded() takes at most `count` due events, and none if none are due", async (t) => {
  const db = await EngineFixture.start(t);
  assert.equal(await take(db), "");
  await db.publishRange(0, 200);
  await db.publish("later", db.now + 1000);
  await db.waitForIdle();
  assert.equal(await take(db), "e0@1");
  assert.equal(await take(db, { count: 2 }), "e1@1 e2@1");
  // This is more than one tick delivers.
  assert.equal((await ask(db, { count: 1000 }).taken).length, 197);
  assert.equal(await take(db, { count: 1000 }), "");
  await db.advance(1000);
  assert.equal(await take(db, { count: 1000 }), "later@1");
});

test("takeEncoded() waits for the first event until it times out", async (t) => {
  const db = await EngineFixture.start(t);
  const short = ask(db, { waitMs: 500 });
  const long = ask(db, { waitMs: forEver });
  await db.publish("a", db.now + 600);
  await db.advance(499);
  assert.equal(db.events.counts().subscriptions, 2);
  await db.advance(1);
  assert.deepEqual(await short.taken, []);
  await db.advance(100);
  assert.equal(shown(await long.taken), "a@1");
  assert.equal(db.events.counts().subscriptions, 0);
});

test("the longest-waiting client is served first, and clients share events evenly", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.createGroup("g", "t");
  const waiting = [1, 2, 3].map(() => ask(db, { waitMs: forEver, count: 10 }));
  await db.waitForIdle();
  await db.publishRange(0, 6);
  const taken = await Promise.all(waiting.map(async (each) => shown(await each.taken)));
  assert.deepEqual(taken, ["e0@1 e3@1", "e1@1 e4@1", "e2@1 e5@1"]);
});

test("the acknowledgement timeout starts when an event is taken", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 1000, retryBackoffMs: 100 } });
  await db.publishRange(0, 2);
  await db.advance(5000);
  const [first] = await ask(db).taken;
  await db.advance(999);
  assert.equal(await db.events.extendEncoded(first?.deliveryId ?? "", 1000), 1000);
  await db.advance(999);
  assert.equal(await take(db), "e1@1");
  assert.equal(await take(db), "");
  await db.advance(1);
  await db.advance(100);
  assert.equal(await take(db), "e0@2");
  await db.events.settleEncoded(first?.deliveryId ?? "", { ok: true });
  assert.equal(await db.events.eventState("t", "e0"), "acknowledged");
});

test("a dead letter records that the taken event was not acknowledged", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 1000, maxAttempts: 1 } });
  await db.publish("a");
  await db.waitForIdle();
  await ask(db).taken;
  await db.advance(1000);
  const { items } = await db.events.listDeadLetters({ topic: "t" });
  assert.deepEqual(
    items.map(({ lastError }) => lastError),
    ["Not acknowledged within 1000 ms"],
  );
});

test("cancel() loses no events, even if some had arrived", async (t) => {
  const db = await EngineFixture.start(t);
  const waiting = ask(db, { waitMs: forEver, count: 5 });
  await db.waitForIdle();
  await db.publishRange(0, 1);
  await waitForIdle(1);
  waiting.cancel();
  const gone = ask(db, { waitMs: forEver });
  gone.cancel();
  const rest = [await waiting.taken, await gone.taken].flat().length;
  await db.waitForIdle();
  assert.equal(rest + (await ask(db, { count: 5 }).taken).length, 1);
});

test("partitions are served round-robin across all polling clients", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.configureTopic("many", { partitions: 4 });
  const events = Array.from({ length: 80 }, (_, k) => db.event(`e${k}`, db.now, { topic: "many" }));
  await db.events.publishBatch(events);
  await db.waitForIdle();
  const partitions = new Set<number>();
  for (let k = 0; k < 4; k++) {
    const [delivery] = await ask(db, { topic: "many" }).taken;
    partitions.add(delivery?.events[0]?.partition ?? -1);
  }
  assert.deepEqual([...partitions].toSorted(), [0, 1, 2, 3]);
});

test("limits, priorities and pauses apply to polling clients", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("low");
  await db.publish("high", db.now, { priority: 5 });
  await db.waitForIdle();
  assert.equal(await take(db), "high@1");
  await db.events.limitGroup("g", "t", { concurrency: 1 });
  assert.equal(await take(db), "");
  await db.events.limitGroup("g", "t", {});
  await db.events.pauseGroup("g", "t", true);
  const waiting = ask(db, { waitMs: forEver });
  await db.advance(1000);
  assert.equal(db.events.counts().eventsInFlight, 1);
  await db.events.pauseGroup("g", "t", false);
  assert.equal(shown(await waiting.taken), "low@1");
});

test("a stuck consumer gets the events that polling clients do not return for", async (t) => {
  const topic = { ackTimeoutMs: 1000, retryBackoffMs: 60_000 };
  const db = await EngineFixture.start(t, { topic });
  await db.publish("hangs");
  const inbox = await db.subscribe({ credits: 2, handlers: 1 });
  await db.advance(1000);
  assert.equal(inbox.deliveries.length, 1);
  const waiting = ask(db, { waitMs: forEver });
  await db.waitForIdle();
  await db.publishRange(0, 3);
  assert.equal(shown(await waiting.taken), "e0@1");
  await db.waitForIdle();
  assert.ok(inbox.deliveries.length > 1);
});

test("a missing topic is awaited, and is not created by a non-blocking poll", async (t) => {
  const db = await EngineFixture.start(t);
  assert.equal(await take(db, { topic: "new" }), "");
  const waiting = ask(db, { topic: "new", waitMs: 1000 });
  await db.waitForIdle();
  await db.events.publish(db.event("a", db.now, { topic: "new" }));
  assert.equal(shown(await waiting.taken), "a@1");
  const unheard = ask(db, { topic: "other", waitMs: 1000 });
  await db.advance(1000);
  assert.deepEqual(await unheard.taken, []);
  await db.waitForIdle();
  assert.deepEqual(
    (await db.events.listTopics()).map(({ topic }) => topic),
    ["t", "new"],
  );
});

test("takeEncoded() rejects invalid options and ends when its group is deleted", async (t) => {
  const db = await EngineFixture.start(t);
  for (const wrong of [{ count: 0 }, { count: 1001 }, { group: "" }]) {
    assert.throws(() => ask(db, wrong), hasCode("INVALID_ARGUMENT"));
  }
  const waiting = ask(db, { waitMs: forEver });
  await db.waitForIdle();
  const refused = assert.rejects(waiting.taken, hasCode("CLOSED"));
  await db.events.deleteGroup("g", "t");
  await refused;
});
