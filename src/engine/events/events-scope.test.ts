import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import type { FixtureOptions, Inbox, ReceivedEvent } from "../../../test/support/engine-fixture.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import type { SyncTransactionWithoutJobs } from "../library/database-api.ts";
import type { WorkFailure, WorkHandler } from "./events-api.ts";

/** Consumers that increment the key "done" in the transaction that acknowledges each event. */
async function opened(t: TestContext, options: FixtureOptions = {}) {
  const db = await EngineFixture.start(t, options);
  const count = (
    event: ReceivedEvent | undefined,
    then?: (tx: SyncTransactionWithoutJobs) => void,
  ) => {
    assert.ok(event);
    return db.engine.transact((tx) => {
      tx.keys().increment("done");
      tx.events.ack(event);
      then?.(tx);
    });
  };
  const done = async (): Promise<string> => String((await db.engine.keys.get("done")) ?? 0);
  return { db, count, done };
}

async function handed(db: EngineFixture, ...ids: readonly string[]): Promise<Inbox> {
  for (const id of ids) await db.publish(id);
  return db.subscribe();
}

test("ack() is in the same record of the log as the other writes", async (t) => {
  const { db, count, done } = await opened(t);
  const inbox = await handed(db, "a", "b");
  const before = db.log.head;
  await count(inbox.received[0]);
  assert.equal(db.log.head - before, 1);
  assert.equal(db.events.counts().eventsInFlight, 1);
  await db.kill();
  assert.equal(await done(), "1");
  assert.deepEqual((await db.subscribe()).ids, ["b"]);
});

test("a killed process leaves both the write and ack(), or neither", async (t) => {
  const { db, count, done } = await opened(t);
  const inbox = await handed(db, "a");
  db.log.hold();
  count(inbox.received[0]).catch(() => undefined);
  await db.waitForIdle();
  await db.kill();
  assert.equal(await done(), "0");
  assert.deepEqual((await db.subscribe()).ids, ["a"]);
});

test("after a transaction that throws the event is still with its consumer", async (t) => {
  const { db, count, done } = await opened(t);
  const inbox = await handed(db, "a");
  const [event] = inbox.received;
  const refused = count(event, () => {
    throw new Error("Ann has not enough");
  });
  await assert.rejects(refused, /Ann/);
  assert.deepEqual([await done(), db.events.counts().eventsInFlight], ["0", 1]);
  await count(event);
  await db.advance(100_000);
  assert.deepEqual([await done(), inbox.ids], ["1", ["a"]]);
});

test("after a record that could not be written the event is still with its consumer", async (t) => {
  const { db, count, done } = await opened(t, { topic: { ackTimeoutMs: 1000 } });
  const inbox = await handed(db, "a", "b");
  for (const [nth, event] of inbox.received.entries()) {
    db.failAppend();
    await assert.rejects(count(event));
    await db.advance(300);
    assert.deepEqual([await done(), inbox.ids], [String(nth), ["a", "b"]]);
    await count(event);
  }
  await db.advance(100_000);
  assert.deepEqual([await done(), inbox.ids], ["2", ["a", "b"]]);
});

const losses: Readonly<Record<string, (db: EngineFixture, inbox: Inbox) => Promise<unknown>>> = {
  "was acknowledged": (_db, inbox) => inbox.ack(inbox.received[0]),
  "was refused": (_db, inbox) => inbox.nack(inbox.received[0]),
  "timed out": (db) => db.advance(30_000),
  "timed out, and another has it": (db) => db.advance(32_000),
  "came back because its consumer left": (_db, inbox) => inbox.close(),
  "was cancelled": (db) => db.events.cancel({ topic: "t", ids: ["a"] }),
  "was moved with its group": (db) => db.events.seekGroup("g", "t", { position: "earliest" }),
  "went with its group": (db) => db.events.deleteGroup("g", "t"),
};

for (const [name, lose] of Object.entries(losses)) {
  test(`ack() refuses the whole transaction for an event that ${name}`, async (t) => {
    const { db, count, done } = await opened(t);
    const inbox = await handed(db, "a");
    const [event] = inbox.received;
    await lose(db, inbox);
    await assert.rejects(count(event), hasCode("NOT_FOUND"));
    assert.ok(event);
    const caught = db.engine.transact((tx) => {
      tx.keys().increment("done");
      assert.throws(() => tx.events.ack(event.deliveryId));
    });
    await assert.rejects(caught, /Unknown or expired delivery id/);
    assert.equal(await done(), "0");
  });
}

test("ack() accepts a delivery only once in a transaction", async (t) => {
  const { db, count, done } = await opened(t);
  const inbox = await handed(db, "a");
  const [event] = inbox.received;
  assert.ok(event);
  await assert.rejects(
    count(event, (tx) => tx.events.ack(event)),
    hasCode("NOT_FOUND"),
  );
  await count(event);
  assert.equal(await done(), "1");
});

test("nack() and postpone() are part of the transaction, too", async (t) => {
  const { db } = await opened(t, { topic: { retryBackoffMs: 1000 } });
  const inbox = await handed(db, "a", "b");
  const [a, b] = inbox.take();
  await db.engine.transact((tx) => {
    tx.events.nack(a as ReceivedEvent, "busy", { delayMs: 10 });
    tx.events.postpone(b as ReceivedEvent, 20);
  });
  await db.advance(9);
  assert.deepEqual(inbox.ids, []);
  await db.advance(11);
  assert.deepEqual(
    [inbox.ids, inbox.attempts],
    [
      ["a", "b"],
      [2, 1],
    ],
  );
});

for (const attempt of [1, 2]) {
  test(`attempt ${attempt} of an event is settled and replaced by its next run`, async (t) => {
    const { db, count } = await opened(t, { topic: { retryBackoffMs: 1000 } });
    const inbox = await handed(db, "first", "then", "last");
    if (attempt === 2) await inbox.nackAll("busy");
    await db.advance(1000);
    const [first, then, last] = inbox.take();
    const again = (tx: SyncTransactionWithoutJobs, id: string, delay: number) => {
      tx.events.publish(db.event(id, db.now + delay), { replace: true });
    };
    await count(first, (tx) => again(tx, "first", 5000));
    await db.engine.transact((tx) => {
      again(tx, "then", 6000);
      tx.events.ack(then as ReceivedEvent);
    });
    await db.engine.transact((tx) => {
      again(tx, "last", 7000);
      tx.events.nack(last as ReceivedEvent);
    });
    await db.advance(4999);
    assert.deepEqual(inbox.ids, []);
    await db.advance(20_000);
    assert.deepEqual(inbox.ids, ["first", "then", "last"]);
    await inbox.ackAll();
    const { eventsInFlight, eventsReady, eventsPending } = db.events.counts();
    assert.deepEqual([eventsInFlight, eventsReady, eventsPending], [0, 0, 0]);
  });
}

test("after a restart, the holder of an event can ack() it before resubscribing", async (t) => {
  const { db, count, done } = await opened(t);
  await db.publish("a");
  const [event] = (await db.subscribe({ subscriptionId: "me", heldIds: [] })).received;
  await db.advance(200);
  await db.kill();
  await count(event);
  await db.advance(60_000);
  assert.deepEqual([await done(), (await db.subscribe()).ids], ["1", []]);
});

test("ack() of an earlier attempt is refused without a group, too", async (t) => {
  const { db, count, done } = await opened(t, { topic: { retryBackoffMs: 1000 } });
  await db.publish("a");
  const inbox = await db.subscribe({ group: "" });
  await inbox.nack(inbox.received[0]);
  await db.advance(1000);
  await assert.rejects(count(inbox.received[0]), hasCode("NOT_FOUND"));
  await count(inbox.received[1]);
  assert.equal(await done(), "1");
});

test("work() does not settle an event that its handler settled in a transaction", async (t) => {
  const { db, done } = await opened(t);
  const warnings: string[] = [];
  const failures: WorkFailure[] = [];
  const seen: string[] = [];
  const handler: WorkHandler = async (event) => {
    seen.push(`${event.id}@${event.attempt}`);
    await db.engine.transact((tx) => {
      tx.keys().increment("done");
      if (event.id === "e3" && event.attempt === 1) tx.events.nack(event);
      else tx.events.ack(event);
    });
  };
  const onFailure = (failure: WorkFailure) => failures.push(failure);
  const worker = db.events.work({ topic: "t", concurrency: 3, onFailure }, handler);
  await db.publishRange(0, 6);
  await db.advance(60_000);
  assert.deepEqual(seen, ["e0@1", "e1@1", "e2@1", "e3@1", "e4@1", "e5@1", "e3@2"]);
  assert.deepEqual([await done(), failures, warnings, worker.running], ["7", [], [], 0]);
  await worker.close();
});

test("an event settled in a transaction is not redelivered after a kill", async (t) => {
  const { db, count, done } = await opened(t);
  await db.publishRange(0, 3);
  for await (const event of db.events.subscribe({ topic: "t", group: "g" })) {
    await count(event);
    if (event.id === "e1") break;
  }
  await db.kill();
  assert.deepEqual([await done(), (await db.subscribe()).ids], ["2", ["e2"]]);
});

test("a subscription without a group counts its events in transactions, too", async (t) => {
  const { db, count, done } = await opened(t);
  await db.publishRange(0, 3);
  for await (const event of db.events.subscribe({ topic: "t" })) {
    await count(event);
    if (event.id === "e2") break;
  }
  assert.equal(await done(), "3");
});
