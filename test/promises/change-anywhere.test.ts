/** Events can be cancelled and rescheduled at every stage of their delivery. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  eventIds,
  createEventInEachState,
  openTopic,
  expectedStates,
  topic,
} from "../support/events-in-states.ts";

test("eventState() returns the state of an event", async (t) => {
  const { db } = await createEventInEachState(t);
  for (const id of eventIds)
    assert.equal(await db.events.eventState(topic, id), expectedStates[id], id);
});

test("an event without a group is ready when it is due, and can be cancelled", async (t) => {
  const { db, publish } = await openTopic(t);
  await publish("a", db.clock.now());
  assert.equal(await db.events.eventState(topic, "a"), "ready");
  assert.equal(await db.events.cancel({ topic, ids: ["a"] }), 1);
  assert.equal(await db.events.eventState(topic, "a"), undefined);
  assert.equal(await db.events.cancel({ topic, ids: ["a"] }), 0);
});

for (const selector of [
  { topic, ids: eventIds },
  { topic, prefix: "" },
]) {
  const name = "ids" in selector ? "ids" : "prefix";
  test(`cancelEvents() by ${name} removes events in any state`, async (t) => {
    const { db, running, publish, next } = await createEventInEachState(t);
    const cancelled = await db.events.cancelEvents(selector);
    const { changed, pending, ready, retrying } = cancelled;
    assert.deepEqual([changed, pending, ready, retrying, cancelled.running], [4, 1, 1, 1, 1]);
    if (name === "ids") assert.deepEqual([cancelled.finished, cancelled.unknown], [2, 1]);
    assert.equal(running.signal.aborted, true);
    await assert.rejects(running.ack(), { code: "NOT_FOUND" });
    assert.equal(db.events.counts().eventsReady, 0);
    // Cancelled events are never delivered again, but new events still are.
    await publish("fresh", db.clock.now());
    assert.equal((await next()).id, "fresh");
    await db.advance(1_000_000);
    const { eventsReady, eventsInFlight } = db.events.counts();
    assert.deepEqual([eventsReady, eventsInFlight], [0, 1]);
  });
}

test("rescheduleEvents() moves events in any state and resets their attempt to 1", async (t) => {
  const { db, running, next } = await createEventInEachState(t);
  const at = db.clock.now() + 10_000;
  const moved = await db.events.rescheduleEvents({ topic, ids: eventIds }, at);
  assert.equal(moved.changed, 4);
  assert.equal(running.signal.aborted, true);
  const page = await db.events.listPending({ topic });
  assert.deepEqual(
    page.items.map((event) => event.at),
    [at, at, at, at],
  );
  await db.advance(10_000);
  const seen: string[] = [];
  for (let i = 0; i < 4; i++) {
    const event = await next();
    seen.push(`${event.id}@${event.attempt}`);
    await event.ack();
  }
  assert.deepEqual(seen.sort(), ["failed@1", "later@1", "running@1", "waiting@1"]);
  assert.equal(db.events.counts().eventsReady, 0);
});

test("a rescheduled event is not redelivered to a group that has finished it", async (t) => {
  const { db, publish } = await openTopic(t);
  const seen: string[] = [];
  for (const name of ["quick", "slow"]) {
    const worker = db.events.work({ topic, group: name, onFailure: () => {} }, ({ attempt }) => {
      seen.push(`${name}@${attempt}`);
      if (name === "slow" && seen.length < 4) throw new Error("Not yet");
    });
    t.after(() => worker.close());
  }
  await publish("a", db.clock.now());
  await db.advance(10);
  assert.deepEqual(seen.splice(0).sort(), ["quick@1", "slow@1"]);
  assert.equal(await db.events.eventState(topic, "a"), "retrying");
  await db.events.reschedule({ topic, ids: ["a"] }, db.clock.now() + 1000);
  await db.advance(1000);
  assert.deepEqual(seen, ["slow@1"]);
});
