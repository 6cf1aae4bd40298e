import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase } from "../../../../test/support/crashable-database.ts";
import type { EngineFixture, Inbox } from "../../../../test/support/engine-fixture.ts";
import { openLibrary } from "../../../../test/support/library-database.ts";
import {
  drainInbox,
  failTwice,
  orderedLimits,
  publishKeyed,
  startOrdered,
} from "../../../../test/support/ordered-group.ts";
import { decodeFailedEvent, encodeFailedEvent } from "./retry.ts";

const ids = Array.from({ length: 12 }, (_, n) => `a${n}`);

test("a backlog comes in due-time order across partitions and priorities", async (t) => {
  const db = await startOrdered(t, {});
  for (const [n, id] of [...ids.entries()].toReversed()) {
    await db.publish(id, db.now + 1 + n, { meta: { k: "a" }, priority: n % 3 });
  }
  await db.events.limitGroup("g", "t", orderedLimits);
  await db.kill(100);
  assert.equal(await drainInbox(db, await db.subscribe({ batchSize: 10 })), ids.join(" "));
});

test("members that take one partition each keep the order between them", async (t) => {
  const db = await startOrdered(t, {});
  for (const [n, id] of ids.entries()) await publishKeyed(db, id, db.now + 1 + n);
  await db.advance(100);
  await db.events.limitGroup("g", "t", orderedLimits);
  const inboxes = [];
  for (const partition of [3, 2, 1, 0]) inboxes.push(await db.subscribe({ partition }));
  for (const id of ids) {
    assert.deepEqual(
      inboxes.flatMap((inbox) => inbox.ids),
      [id],
    );
    await inboxes.find((inbox) => inbox.ids.length > 0)?.ackAll();
  }
});

test("the next event waits until the acknowledgement is durable", async (t) => {
  const db = await startOrdered(t);
  await publishKeyed(db, ids.join(" "));
  const inbox = await db.subscribe();
  db.log.hold();
  inbox.ackAll().catch(() => {});
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, []);
  await db.kill();
  assert.equal(await drainInbox(db, await db.subscribe()), ids.join(" "));
});

test("a group that has finished a rescheduled backlog does not get it again", async (t) => {
  const db = await startOrdered(t, {});
  await publishKeyed(db, ids.join(" "));
  const other = await db.subscribe({ group: "other" });
  await other.ackAll();
  await db.events.limitGroup("g", "t", orderedLimits);
  await db.events.reschedule({ topic: "t", ids }, db.now + 10);
  await db.advance(10);
  assert.deepEqual(other.ids, []);
});

test("an acknowledgement in a transaction releases the key only if it commits", async (t) => {
  const db = await openLibrary(t);
  await db.events.limitGroup("workers", "t", orderedLimits);
  const event = { topic: "t", at: db.clock.now(), payload: "x", meta: { k: "a" } };
  await db.events.publishBatch(["a1", "a2"].map((id) => ({ ...event, id })));
  const started: string[] = [];
  db.events.work({ topic: "t", concurrency: 4, onFailure() {} }, async (delivery) => {
    started.push(delivery.id);
    await db.transact(async (tx) => {
      await tx.events.ack(delivery);
      if (delivery.attempt === 1) throw new Error("Undone");
    });
  });
  await db.clock.advance(60_000);
  assert.deepEqual(started, ["a1", "a1", "a2", "a2"]);
});

/** Fires a1 to a5 in one millisecond, in another order than that of their offsets. */
async function startWithRescheduled(t: TestContext) {
  const db = await startOrdered(t);
  await publishKeyed(db, "a4 a3", db.now + 60_000);
  await publishKeyed(db, "a1 a2");
  for (const id of ["a3", "a4"]) await db.events.reschedule({ topic: "t", ids: [id] }, db.now);
  await publishKeyed(db, "a5");
  return db;
}

const interruptions: Record<string, (db: EngineFixture, inbox: Inbox) => Promise<unknown>> = {
  "in progress": async () => {},
  "a retry": (_, inbox) => inbox.nackAll("Failed"),
  "a dead letter": failTwice,
};

for (const credits of [1, 4]) {
  for (const [state, interrupt] of Object.entries(interruptions)) {
    test(`rescheduled events keep their place through a kill while the first is ${state}, with ${credits} credits`, async (t) => {
      const db = await startWithRescheduled(t);
      await interrupt(db, await db.subscribe({ credits }));
      await db.kill();
      await db.advance(30_000);
      const inbox = await db.subscribe({ credits });
      await db.events.redriveDeadLetters({ topic: "t" });
      await db.advance(1);
      assert.equal(await drainInbox(db, inbox), "a1 a2 a3 a4 a5");
    });
  }

  test(`an event that has fired late precedes later due times, with ${credits} credits`, async (t) => {
    const db = await startOrdered(t);
    await publishKeyed(db, "a1 a2", db.now + 10);
    await publishKeyed(db, "a3 a4", db.now + 60_000);
    db.clock.step(20);
    // Unlike a publish, a reschedule does not fire the overdue events first.
    await db.events.reschedule({ topic: "t", ids: ["a3", "a4"] }, db.now);
    await db.advance(1000);
    assert.equal(await drainInbox(db, await db.subscribe({ credits })), "a1 a2 a3 a4");
  });
}

test("an event that a transaction reschedules to now follows the events that it has published", async (t) => {
  for (const concurrency of [1, 4]) {
    const db = await openLibrary(t);
    await db.events.limitGroup("workers", "t", orderedLimits);
    const event = { topic: "t", payload: "x", meta: { k: "a" } };
    await db.events.publish({ ...event, id: "a3", at: db.clock.now() + 60_000 });
    await db.transact(async (tx) => {
      for (const id of ["a1", "a2"]) await tx.events.publish({ ...event, id });
      await tx.events.reschedule({ topic: "t", ids: ["a3"] }, db.clock.now());
      await tx.events.publish({ ...event, id: "a4" });
    });
    const started: string[] = [];
    db.events.work({ topic: "t", concurrency }, ({ id }) => void started.push(id));
    await db.clock.advance(1000);
    assert.deepEqual(started, ["a1", "a2", "a3", "a4"]);
  }
});

test("events that an earlier release has parked keep their order", async (t) => {
  const db = await startOrdered(t);
  await publishKeyed(db, "a1 a2 a3");
  await db.subscribe();
  await db.engine.shardParts.shard.execute((tx) => {
    const parked = [...tx.range("E\x12", "E\x13")];
    assert.equal(parked.length, 2);
    for (const [key, row] of parked)
      tx.put(key, encodeFailedEvent({ ...decodeFailedEvent(row), rank: undefined }));
  });
  await db.kill();
  await publishKeyed(db, "a4");
  await db.advance(30_000);
  assert.equal(await drainInbox(db, await db.subscribe()), "a1 a2 a3 a4");
});

test("an event that has fired late does not stop a group on a full disk", async (t) => {
  const lives = await CrashableDatabase.start(t);
  const { db, node } = lives;
  const done = (call: Promise<unknown>) => Promise.all([call, lives.advance(1000)]);
  const publish = (id: string, delayMs: number) =>
    db.events.publish({ topic: "t", id, payload: "x".repeat(5000), meta: { k: "a" }, in: delayMs });
  await done(db.events.limitGroup("workers", "t", orderedLimits));
  await done(publish("late", 1500));
  const first = publish("first", 60_000);
  await Promise.all([first, lives.advance(100)]);
  node.clock.step(1000);
  await done(db.events.reschedule({ topic: "t", ids: ["first"] }, node.clock.now()));
  node.disk.setCapacity(node.disk.usedBytes + 64 * 2 ** 20);
  const others = await node.disk.open("others", { mode: "write" });
  await others.truncate((await node.disk.freeBytes("data")) - 6 * 2 ** 20);
  await lives.advance(2000);
  await done(db.keys.set("noticed", "x"));
  await assert.rejects(db.keys.set("k", "x"), { code: "DISK_FULL" });
  const started: string[] = [];
  db.events.work({ topic: "t" }, ({ id }) => void started.push(id));
  await lives.advance(5000);
  assert.deepEqual(started, ["first", "late"]);
});
