import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import type { Subscription } from "./events-api.ts";

const request = { topic: "t", group: "g" };

/** Wraps the events so that ack() can be destructured. */
async function* bound(subscription: Subscription) {
  for await (const event of subscription) {
    yield { id: event.id, attempt: event.attempt, ack: () => event.ack() };
  }
}

test("the loop yields events one by one, to be acknowledged or rejected", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 2);
  const seen: string[] = [];
  for await (const delivery of db.events.subscribe(request)) {
    seen.push(`${delivery.id}@${delivery.attempt} ${Buffer.from(delivery.payload).toString()}`);
    if (delivery.id === "e0" && delivery.attempt === 1) {
      await delivery.nack("no");
      await db.advance(1000);
    } else await delivery.ack();
    if (seen.length === 3) break;
  }
  assert.deepEqual(seen, ["e0@1 payload of e0", "e0@2 payload of e0", "e1@1 payload of e1"]);
  const [group] = await db.events.getGroup("g");
  assert.equal(group?.committedOffsets.get(0), 2);
});

test("leaving the loop without settling fails only the event in progress", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 3);
  const leave = async (): Promise<void> => {
    for await (const { id } of db.events.subscribe(request)) throw new Error(`Cannot handle ${id}`);
  };
  await assert.rejects(leave(), /Cannot handle e0/);
  assert.equal(db.events.counts().subscriptions, 0);
  const inbox = await db.subscribe();
  assert.deepEqual(
    [inbox.ids, inbox.attempts],
    [
      ["e1", "e2"],
      [1, 1],
    ],
  );
  await db.advance(1000);
  assert.deepEqual([inbox.ids[2], inbox.attempts[2]], ["e0", 2]);
});

test("unrequested events stay in the store, however much time passes", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 500, maxAttempts: 2 } });
  await db.publishRange(0, 3);
  const subscription = db.events.subscribe(request);
  await db.advance(10_000);
  assert.equal(db.events.counts().eventsInFlight, 0);
  const seen: string[] = [];
  for await (const { id, attempt, ack } of bound(subscription)) {
    seen.push(`${id}@${attempt}`);
    // This exceeds one event's timeout, but the timeouts of the others have not started.
    await db.advance(400);
    await ack();
    if (seen.length === 3) break;
  }
  assert.deepEqual(seen, ["e0@1", "e1@1", "e2@1"]);
});

test("close() leaves the current event with its handler and releases the rest", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 3);
  const subscription = db.events.subscribe(request);
  for await (const event of subscription) {
    await subscription.close();
    const inbox = await db.subscribe();
    assert.deepEqual(inbox.ids, ["e1", "e2"]);
    await event.ack();
    await db.advance(120_000);
    assert.ok(!inbox.ids.includes("e0"));
  }
});

test("a late acknowledgement counts unless another consumer has finished the event", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 500 } });
  await db.publish("a");
  for await (const event of db.events.subscribe(request)) {
    await db.advance(700);
    assert.equal(event.signal.aborted, true);
    await event.ack();
    break;
  }
  const inbox = await db.subscribe();
  await db.advance(60_000);
  assert.deepEqual(inbox.ids, []);
});

test("a consumer extends, postpones and chooses when a failed event comes again", async (t) => {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 500, maxAttempts: 2 } });
  await db.publish("a");
  const seen: [number, number][] = [];
  const start = db.now;
  for await (const event of db.events.subscribe(request)) {
    seen.push([event.attempt, db.now - start]);
    if (seen.length === 1) {
      await event.extend(2000);
      await db.advance(1999);
      await event.extend();
      await db.advance(499);
      await event.postpone(5000);
      await db.advance(5000);
    } else if (seen.length === 2) {
      await event.nack("later", { delayMs: 7000 });
      await db.advance(7000);
    } else {
      await event.ack();
      break;
    }
  }
  assert.deepEqual(seen, [
    [1, 0],
    [1, 7498],
    [2, 14_498],
  ]);
});

test("close() ends a loop that waits, without an error", async (t) => {
  const db = await EngineFixture.start(t);
  for (const end of ["subscription", "database"] as const) {
    const subscription = db.events.subscribe(request);
    const loop = (async () => {
      for await (const { id } of subscription) assert.fail(`Nothing was published: got ${id}`);
    })();
    await db.waitForIdle();
    if (end === "subscription") await subscription.close();
    else await db.engine.close();
    await loop;
    await subscription.close();
  }
});

test("the loop throws when the subscription cannot be opened, or is ended", async (t) => {
  const db = await EngineFixture.start(t);
  const next = (more: object) =>
    db.events
      .subscribe({ ...request, ...more })
      [Symbol.asyncIterator]()
      .next();
  await assert.rejects(next({ partition: 5 }), hasCode("INVALID_ARGUMENT"));
  const ended = next({});
  await db.waitForIdle();
  const expectation = assert.rejects(ended, hasCode("CLOSED"));
  await db.events.deleteTopic("t");
  await expectation;
});

for (const isAnswering of [false, true]) {
  const who = isAnswering ? "answers late" : "only looks";
  test(`a subscriber without a group that ${who} receives every event`, async (t) => {
    const db = await EngineFixture.start(t);
    await db.publishRange(0, 40);
    const seen: string[] = [];
    const loop = (async () => {
      for await (const event of db.events.subscribe({ topic: "t" })) {
        seen.push(event.id);
        await db.engine.keys.set("seen", event.id);
        if (isAnswering) await event.ack();
        if (seen.length === 40) break;
      }
    })();
    await db.advance(60_000);
    assert.deepEqual(
      seen,
      Array.from({ length: 40 }, (_, k) => `e${k}`),
    );
    await loop;
  });
}
