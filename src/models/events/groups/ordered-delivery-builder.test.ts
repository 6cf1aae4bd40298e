import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary } from "../../../../test/support/library-database.ts";
import {
  drainInbox,
  orderedLimits,
  publishKeyed,
  startOrdered,
} from "../../../../test/support/ordered-group.ts";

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
