import assert from "node:assert/strict";
import { test } from "node:test";
import {
  eventIds,
  createEventInEachState,
  openTopic,
  expectedStates,
  topic,
} from "../../../test/support/events-in-states.ts";
import { hasCode } from "../../../test/support/test-shard.ts";

test("publish with replace replaces an unfinished event", async (t) => {
  const { db, next, running } = await createEventInEachState(t);
  const at = db.clock.now() + 5000;
  for (const id of eventIds) {
    const event = { topic, id, at, payload: "new" };
    const { duplicate, replaced } = await db.events.publish(event, { replace: true });
    const state = expectedStates[id];
    const isDone = state === "acknowledged" || state === "dead";
    assert.deepEqual([duplicate, replaced], [false, isDone ? undefined : state], id);
  }
  assert.equal(running.signal.aborted, true);
  await db.advance(5000);
  const seen = new Map<string, string>();
  for (const _ of eventIds) {
    const event = await next();
    seen.set(event.id, Buffer.from(event.payload).toString());
    await event.ack();
  }
  assert.deepEqual([...seen.keys()].sort(), [...eventIds].sort());
  assert.deepEqual(new Set(seen.values()), new Set(["new"]));
  assert.equal(db.events.counts().eventsReady, 0);
});

test("in a replacing batch, the last event with a given id wins", async (t) => {
  const { db } = await openTopic(t);
  const at = db.clock.now() + 1000;
  const batch = ["1", "2", "3"].map((payload) => ({ topic, id: "a", at, payload }));
  const first = await db.events.publishBatch(batch, { replace: true });
  assert.deepEqual([first.published, first.replaced], [3, 0]);
  const again = await db.events.publishBatch(batch.slice(0, 2), { replace: true });
  assert.equal(again.replaced, 1);
  const { items } = await db.events.listPending({ topic });
  assert.deepEqual(
    items.map(({ payload }) => Buffer.from(payload).toString()),
    ["2"],
  );
});

test("allowDuplicate and replace exclude each other", async (t) => {
  const { db } = await openTopic(t);
  const both = { allowDuplicate: true, replace: true };
  const event = db.event("a");
  await assert.rejects(db.events.publish(event, both), hasCode("INVALID_ARGUMENT"));
  await assert.rejects(db.events.publishBatch([event], both), hasCode("INVALID_ARGUMENT"));
  assert.equal(await db.events.get(topic, "a"), undefined);
});
