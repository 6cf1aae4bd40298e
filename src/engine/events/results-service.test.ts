import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, latch, openLibrary } from "../../../test/support/library-database.ts";
import { TurnCounter } from "../../../test/support/turn-counter.ts";
import { EventResultStore } from "../../models/events/results/event-results.ts";
import { ResultWaiterRegistry } from "../../models/events/results/result-waiters.ts";
import { waitSeveralTicks } from "../../ports/pending-work-tracker.ts";
import { WAITERS_PER_TURN } from "./results-service.ts";

test("result() waits for completion, progress or its timeout", async (t) => {
  const { events, clock } = await openLibrary(t);
  await events.publish({ topic: "t", id: "a", in: 1000, payload: "x" });
  const brief = events.result("t", "a", { waitMs: 500 });
  const progress = events.result("t", "a", { waitMs: dayMs, knownUpdates: 0 });
  const end = events.result("t", "a", { waitMs: Infinity });
  events.work({ topic: "t" }, async (event) => {
    await events.reportProgress(event.deliveryId, "half");
    await event.ack({ result: "all" });
  });
  await clock.advance(1000);
  assert.deepEqual(await brief, { state: "pending", updates: 0 });
  assert.deepEqual(await progress, { state: "running", updates: 1, progress: "half" });
  assert.equal((await end)?.result, "all");
});

test("result() does not wait for an event that can no longer end", async (t) => {
  const db = await openLibrary(t);
  const waitFor = async (topic: string) => {
    await db.events.createGroup("workers", topic);
    await db.events.publish({ topic, id: "a", payload: "x" });
    return { value: db.events.result(topic, "a", { waitMs: Infinity }) };
  };
  const deleted = await waitFor("deleted");
  const skipped = await waitFor("skipped");
  const closed = assert.rejects((await waitFor("closed")).value, { code: "CLOSED" });
  await db.events.deleteTopic("deleted");
  assert.equal(await deleted.value, undefined);
  await db.events.seekGroup("workers", "skipped", { position: "latest" });
  assert.equal((await skipped.value)?.state, "acknowledged");
  await db.close();
  await closed;
});

test("result() does not read its event again when another topic has a seek or is deleted", async (t) => {
  const { events, clock } = await openLibrary(t);
  const waits = t.mock.method(ResultWaiterRegistry.prototype, "add");
  await events.createGroup("workers", "other");
  await events.publish({ topic: "t", id: "a", in: 1000, payload: "x" });
  const result = events.result("t", "a", { waitMs: 500 });
  await clock.advance(1);
  await events.seekGroup("workers", "other", { position: "earliest" });
  await events.deleteTopic("other");
  await clock.advance(1);
  assert.equal(waits.mock.callCount(), 1);
  await clock.advance(500);
  assert.equal((await result)?.state, "pending");
});

test("the callers of result() that one change wakes continue in several turns", async (t) => {
  const { events, clock } = await openLibrary(t);
  await events.publish({ topic: "t", id: "a", in: 1000, payload: "x" });
  const results = Array.from({ length: 1500 }, () => events.result("t", "a", { waitMs: dayMs }));
  await clock.advance(1);
  const reads = new TurnCounter();
  const { find } = EventResultStore.prototype;
  t.mock.method(
    EventResultStore.prototype,
    "find",
    function (this: EventResultStore, ...args: Parameters<typeof find>) {
      reads.count();
      return find.apply(this, args);
    },
  );
  events.work({ topic: "t" }, () => {});
  await clock.advance(1000);
  for (const result of await Promise.all(results)) assert.equal(result?.state, "acknowledged");
  assert.ok(reads.inTurnMax <= 3 * WAITERS_PER_TURN, String(reads.inTurnMax));
});

test("all callers of result() get the results of the handlers that a close waits for", async (t) => {
  const db = await openLibrary(t);
  const finished = latch();
  await db.events.publish({ topic: "t", id: "a", payload: "x" });
  db.events.work({ topic: "t" }, () => finished.opened);
  const results = Array.from({ length: 20 * WAITERS_PER_TURN }, () =>
    db.events.result("t", "a", { waitMs: dayMs }).then((it) => it?.state, String),
  );
  await waitSeveralTicks();
  const closed = db.close();
  finished.open();
  await closed;
  assert.deepEqual(new Set(await Promise.all(results)), new Set(["acknowledged"]));
});
