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
import { open } from "../open/open.ts";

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

test("concurrent publishes with replace each store their own event", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  const names = ["a", "b", "c"];
  for (const name of names) await db.namespaces.create(name);
  const eventOf = (name: string, id: string) => ({ topic: name, id, in: 1e6, payload: name + id });
  await Promise.all(
    names.flatMap((name) => {
      const { events } = db.namespace(name);
      return [
        events.publish(eventOf(name, "1"), { replace: true }),
        events.publish(eventOf(name, "2"), { replace: "unless-running" }),
        events.publishBatch([eventOf(name, "3")], { replace: true }),
      ];
    }),
  );
  for (const name of names) {
    const { items } = await db.namespace(name).events.listPending({ topic: name });
    const payloads = items.map(({ payload }) => String(Buffer.from(payload)));
    assert.deepEqual(payloads.toSorted(), [`${name}1`, `${name}2`, `${name}3`]);
  }
});

test("a publish with replace is not overtaken by a later call", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  const event = { topic, id: "e", in: 1e6, payload: "x" };
  const [, cancelled] = await Promise.all([
    db.events.publish(event, { replace: true }),
    db.events.cancel({ topic, ids: ["e"] }),
  ]);
  assert.equal(cancelled, 1);
});

test("keepTime keeps the time of an earlier event of the same batch", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  const at = db.clock.now() + 1000;
  const events = [at, at + 8000].map((time) => ({ topic, id: "e", at: time, payload: `${time}` }));
  await db.events.publishBatch(events, { replace: true, keepTime: true });
  const { items } = await db.events.listPending({ topic });
  assert.deepEqual(
    items.map((item) => [item.at, String(Buffer.from(item.payload))]),
    [[at, `${at + 8000}`]],
  );
});

test("a replacing batch is one operation up to 5,000 events, and has small parts beyond", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  const publish = t.mock.method(db.shardParts.topics.model, "publishReplacing");
  const at = db.clock.now() + 1e6;
  const batchOf = (length: number) =>
    Array.from({ length }, (_, n) => ({ topic, id: `${n % 3}`, at: at + n, payload: `${n}` }));
  await db.events.publishBatch(batchOf(5000), { replace: true });
  assert.equal(publish.mock.callCount(), 1);
  const events = batchOf(5001).with(4321, { topic, id: "", at, payload: "x" });
  const { published, errors } = await db.events.publishBatch(events, { replace: true });
  assert.equal(publish.mock.callCount(), 1 + 11);
  assert.deepEqual([published, errors.map(({ index }) => index)], [5000, [4321]]);
  const { items } = await db.events.listPending({ topic });
  assert.deepEqual(
    items.map(({ payload }) => String(Buffer.from(payload))),
    ["4998", "4999", "5000"],
  );
});
