import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import {
  busyFor,
  dayMs,
  openLibrary,
  ignoreFailures,
} from "../../../../test/support/library-database.ts";
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { decodeEvent } from "../messages/stored-event.ts";

const safely = { replace: "unless-running" } as const;
const edit = (payload: string) => ({ topic: "t", id: "a", in: 10, payload });

for (const fails of [false, true]) {
  test(`the last successor follows an attempt that ${fails ? "fails" : "succeeds"}`, async (t) => {
    const db = await openLibrary(t);
    const start = db.clock.now();
    const runs: string[] = [];
    db.events.work(
      { topic: "t", concurrency: 8, ...ignoreFailures },
      async ({ payload, signal }) => {
        await busyFor(db, 1000);
        runs.push(`${payload} until ${db.clock.now() - start}, aborted: ${signal.aborted}`);
        if (fails && runs.length === 1) throw new Error("No");
      },
    );
    for (const text of ["one", "two", "three"]) {
      assert.equal((await db.events.publish(edit(text), safely)).at, db.clock.now() + 10);
      await db.clock.advance(100);
    }
    await db.clock.advance(dayMs);
    assert.deepEqual(runs, ["one until 1010, aborted: false", "three until 2010, aborted: false"]);
  });
}

test("a successor is released after a crash", async (t) => {
  const fixture = await EngineFixture.start(t);
  await fixture.engine.events.publish(edit("one"));
  await fixture.subscribe({ topic: "t", group: "workers" });
  await fixture.advance(10);
  assert.equal((await fixture.engine.events.publish(edit("two"), safely)).replaced, undefined);
  await fixture.kill();
  await fixture.advance(60_000);
  const runs: string[] = [];
  fixture.engine.events.work({ topic: "t" }, ({ payload }) => runs.push(String(payload)));
  await fixture.advance(60_000);
  assert.deepEqual(runs, ["two"]);
});

test("a successor whose first publish was undone does not replace itself", async (t) => {
  const db = await openLibrary(t);
  const runs: string[] = [];
  db.events.work({ topic: "t" }, async ({ payload }) => {
    runs.push(String(payload));
    await busyFor(db, 1000);
  });
  await db.events.publish(edit("one"));
  await db.clock.advance(100);
  const undone = db.transact((tx) => {
    tx.events.publish(edit("two"), safely);
    throw new Error("No");
  });
  await assert.rejects(undone, /No/);
  await db.events.publish(edit("two"), safely);
  await db.clock.advance(dayMs);
  assert.deepEqual(runs, ["one", "two"]);
});

for (const backoffMs of [0, 1000]) {
  for (const how of ["throws", "fails in a transaction", "has just got it"]) {
    test(`a successor replaces a retry after ${backoffMs} ms of a handler that ${how}`, async (t) => {
      const db = await openLibrary(t);
      await db.events.setFailurePolicy("t", { retry: { backoffMs } });
      const runs: string[] = [];
      const ids = Array.from({ length: 150 }, (_, n) => `${n}`);
      const all = (payload: string) => ids.map((id) => ({ topic: "t", id, payload }));
      db.events.work({ topic: "t", concurrency: 200, ...ignoreFailures }, async (event) => {
        runs.push(`${event.payload} ${event.attempt}`);
        if (String(event.payload) === "two" || event.attempt > 1) return;
        await busyFor(db, 1000);
        if (how === "has just got it")
          void db.events.publish({ topic: "t", id: event.id, payload: "two" }, safely);
        if (how !== "fails in a transaction") throw new Error("No");
        await db.transact((tx) => tx.events.nack(event, "No"));
      });
      await db.events.publishBatch(all("one"));
      await db.clock.advance(100);
      if (how !== "has just got it") await db.events.publishBatch(all("two"), safely);
      await db.clock.advance(10_000);
      assert.deepEqual([new Set(runs), runs.length], [new Set(["one 1", "two 1"]), 300]);
    });
  }
}

test("a poll that does not wait gets the successor of an attempt that has just failed", async (t) => {
  const fixture = await EngineFixture.start(t);
  const { events } = fixture.engine;
  const take = () => events.takeEncoded({ topic: "t", group: "g", count: 1, waitMs: 0 }).taken;
  await events.publish({ topic: "t", id: "a", payload: "one" });
  const [first] = await take();
  await events.publish({ topic: "t", id: "a", payload: "two" }, safely);
  await fixture.advance(10);
  void events.settleEncoded(must(first).deliveryId, { ok: false, error: "No", delayMs: 0 });
  const [next] = await take();
  assert.equal(String(Buffer.from(decodeEvent(must(next?.events[0])).payload)), "two");
});

/** Starts `count` attempts that all have a successor. */
async function startSuperseded(t: TestContext, count: number) {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe({ credits: 1000 });
  await db.publishRange(0, count);
  await db.advance(1);
  const successors = inbox.ids.map((id) => db.event(id, db.now + dayMs));
  const running = inbox.take();
  await db.events.publishBatch(successors, safely);
  await db.advance(1);
  const nextTurn = () => new Promise<void>((resolve) => db.clock.soon(resolve));
  return { db, inbox, running, nextTurn, ...db.engine.shardParts };
}

test("a topic does not wait for successors that cannot be released", async (t) => {
  const { db, inbox, running, topics } = await startSuperseded(t, 250);
  const refusal = t.mock.method(topics.model.changes, "changeAt", () => {
    throw new CronosError("DISK_FULL", "No space left");
  });
  await Promise.all(running.map((each) => inbox.nack(each)));
  await db.publish("other");
  await db.advance(10);
  assert.ok(refusal.mock.callCount() > 0);
  assert.deepEqual(inbox.ids, ["other"]);
});

test("a failure with a successor in every turn does not starve the topic", async (t) => {
  const { db, inbox, running, nextTurn } = await startSuperseded(t, 60);
  for (const [n, each] of running.entries()) {
    void inbox.nack(each);
    if (n === 5) void db.publish("other");
    await nextTurn();
  }
  assert.deepEqual(inbox.ids, ["other"]);
});

test("a failure with a successor does not stop the topic if the clock is set back", async (t) => {
  const { db, inbox, running, nextTurn } = await startSuperseded(t, 1);
  void inbox.nack(running[0]);
  await nextTurn();
  db.clock.step(-60_000);
  await db.publish("other");
  await db.advance(10);
  assert.deepEqual(inbox.ids, ["other"]);
});

test("a topic does not wait for a failure in a transaction whose retry is not due", async (t) => {
  const { db, inbox, running, shard, topics } = await startSuperseded(t, 1);
  const { responses } = topics.model;
  const failure = (delayMs: number) => ({ ok: false, error: "No", delayMs }) as const;
  await db.publish("other");
  await db.advance(1);
  await responses.settle(must(inbox.take()[0]).deliveryId, failure(5));
  // With many such transactions, one of them is always waiting for the log.
  db.log.hold();
  shard.run((tx) => responses.settleIn(tx, must(running[0]).deliveryId, failure(1000)));
  await db.advance(10);
  const { ids } = inbox;
  db.log.release();
  assert.deepEqual(ids, ["other"]);
});
