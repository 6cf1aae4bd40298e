/** Promise 10: waiting events stay in the store, and only a bounded number is held in memory. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { EventDelivery } from "../../src/engine/events/events-api.ts";
import { EngineFixture } from "../support/engine-fixture.ts";
import { GroupFixture } from "../support/group-fixture.ts";

test("the backlog of a lagging consumer is read in small batches", async (t) => {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe({ credits: 100, batchSize: 10 });
  for (let from = 0; from < 30_000; from += 5000) await db.publishRange(from, from + 5000);
  await db.waitForIdle();
  assert.equal(inbox.ids.length, 100);
  assert.equal(db.events.counts().eventsInFlight, 100);
  assert.equal(db.events.counts().eventsReady, 29_900);
});

test("a group holds at most a few thousand events of a partition in memory", () => {
  const group = new GroupFixture({ offsetMin: 0, dueMin: 0 });
  for (let row = 0; row < 100; row++) group.fire([{ count: 1000, due: 1 }]);
  group.fill();
  let held = 0;
  while (group.at.take(1000) !== undefined) held += 1000;
  assert.ok(held > 0 && held <= 8000, `${held} events`);
});

test("credits are capped at the database's limit", async (t) => {
  const db = await EngineFixture.start(t, { settings: { maxCredits: 10 } });
  const inbox = await db.subscribe({ credits: 100 });
  await db.publishRange(0, 50);
  await db.waitForIdle();
  assert.equal(inbox.ids.length, 10);
});

test("a loop fetches no more than it needs, and holds no more than its credits", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 500);
  const subscription = db.events.subscribe({ topic: "t", group: "g", credits: 20 });
  await db.waitForIdle();
  assert.equal(db.events.counts().eventsInFlight, 0);
  let count = 0;
  let most = 0;
  const open: EventDelivery[] = [];
  for await (const delivery of subscription) {
    open.push(delivery);
    most = Math.max(most, db.events.counts().eventsInFlight);
    if (open.length === 20) await Promise.all(open.splice(0).map((each) => each.ack()));
    if (++count === 500) break;
  }
  assert.equal(most, 20);
  assert.equal(db.events.counts().eventsReady, 0);
});
