/** A change in several operations follows events that others move to a new offset meanwhile. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { TrackedChange } from "../../models/events/changes/tracked-change.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { EventSelector } from "./events-api.ts";

const HOUR = 3_600_000;
const meta = { user: "ann" };
const all = { topic: "t", prefix: "" };
/** A change of so many events needs several operations. */
const ids = Array.from({ length: 700 }, (_, n) => `e${n}`);
const selectors: Record<string, EventSelector> = {
  ids: { topic: "t", ids },
  prefix: { topic: "t", prefix: "e" },
  tag: { topic: "t", meta },
};

async function openWithDueEvents(t: TestContext): Promise<EngineFixture> {
  const db = await EngineFixture.start(t, { topic: { partitions: 2 } });
  await db.events.createGroup("g", "t");
  await db.events.publishBatch(ids.map((id) => db.event(id, db.now, { meta })));
  return db;
}

/** Runs `other` in each pause of the next change, until the returned function is called. */
function inPauses(t: TestContext, db: EngineFixture, other: (pause: number) => unknown) {
  const { reads } = db.engine.shardParts.topics.model;
  const pause = reads.pause.bind(reads);
  const state = { count: 0, isInside: false };
  const { mock } = t.mock.method(reads, "pause", async () => {
    if (state.isInside) return pause();
    state.isInside = true;
    await other(state.count++);
    state.isInside = false;
  });
  return () => mock.restore();
}

const moves: Record<string, (db: EngineFixture) => Promise<unknown>> = {
  "rescheduled to later": (db) => db.events.reschedule(all, db.now + HOUR),
  "rescheduled to now": (db) => db.events.reschedule(all, db.now),
};

for (const [by, selector] of Object.entries(selectors)) {
  for (const [how, move] of Object.entries(moves)) {
    test(`a cancel by ${by} follows events that are ${how} in every pause`, async (t) => {
      const db = await openWithDueEvents(t);
      const stop = inPauses(t, db, () => move(db));
      const { changed, finished, unknown } = await db.events.cancelEvents(selector);
      stop();
      assert.deepEqual([changed, finished, unknown], [ids.length, 0, 0]);
      assert.equal(await db.events.cancel(all), 0);
    });
  }

  test(`a change by ${by} follows replacements that are not durable yet`, async (t) => {
    const db = await openWithDueEvents(t);
    const replacing = replaceAll(db, { meta, priority: 1 });
    assert.equal(await db.events.reschedule(selector, db.now + HOUR), ids.length);
    await replacing;
    const { pending, ready } = await db.events.cancelEvents(all);
    assert.deepEqual([pending, ready], [ids.length, 0]);
  });

  test(`a reschedule by ${by} ends although its events keep moving`, async (t) => {
    const db = await openWithDueEvents(t);
    const stop = inPauses(t, db, () => db.events.reschedule(all, db.now));
    const { changed, finished, unknown } = await db.events.rescheduleEvents(selector, db.now);
    stop();
    assert.deepEqual(
      [changed + finished + unknown, await db.events.cancel(all)],
      [ids.length, ids.length],
    );
  });
}

function replaceAll(db: EngineFixture, fields: object) {
  const events = ids.map((id) => db.event(id, db.now, fields));
  return db.events.publishBatch(events, { replace: true });
}

test("a cancel by tag spares an earlier replacement that has another tag", async (t) => {
  const db = await openWithDueEvents(t);
  const replacing = replaceAll(db, {});
  assert.equal(await db.events.cancel({ topic: "t", meta }), 0);
  await replacing;
  assert.equal(await db.events.cancel(all), ids.length);
});

for (const [by, selector] of Object.entries(selectors)) {
  test(`a replacement after a cancel by ${by} that was not awaited survives`, async (t) => {
    const db = await openWithDueEvents(t);
    await Promise.all([db.events.cancel(selector), replaceAll(db, { meta })]);
    assert.equal(await db.events.cancel(all), ids.length);
  });
}

const counts = (pending: number, ready: number) => {
  const others = { retrying: 0, running: 0, finished: 0, unknown: 0 };
  return { changed: pending + ready, pending, ready, ...others };
};

const byIdsOrPrefix = Object.entries(selectors).filter(([by]) => by !== "tag");

for (const [by, selector] of byIdsOrPrefix) {
  test(`a change by ${by} finds the events of a publish that was not awaited`, async (t) => {
    const db = await EngineFixture.start(t);
    await db.events.createGroup("g", "t");
    const publishing = db.events.publishBatch(ids.map((id) => db.event(id, db.now, { meta })));
    assert.equal(await db.events.cancel(selector), ids.length);
    await publishing;
  });

  test(`a cancel by ${by} counts the events that a later call replaces first`, async (t) => {
    const db = await openWithDueEvents(t);
    const calls = [db.events.cancelEvents(selector), replaceAll(db, { meta })] as const;
    const [cancelled, { replaced }] = await Promise.all(calls);
    assert.deepEqual([cancelled, replaced], [counts(0, ids.length), 0]);
  });

  test(`a cancel by ${by} counts an event once that is rescheduled and then replaced`, async (t) => {
    const db = await openWithDueEvents(t);
    const stop = inPauses(t, db, async (pause) => {
      if (pause > 0) return;
      await db.events.reschedule(all, db.now + HOUR);
      await replaceAll(db, { meta });
    });
    assert.deepEqual(await db.events.cancelEvents(selector), counts(ids.length, 0));
    stop();
    assert.equal(await db.events.cancel(all), ids.length);
  });

  test(`a cancel by ${by} spares a later replacement that is then rescheduled`, async (t) => {
    const db = await openWithDueEvents(t);
    const stop = inPauses(t, db, async (pause) => {
      if (pause > 0) return;
      await replaceAll(db, { meta });
      await db.events.reschedule(all, db.now + HOUR);
    });
    assert.deepEqual(await db.events.cancelEvents(selector), counts(0, ids.length));
    stop();
    assert.equal(await db.events.cancel(all), ids.length);
  });

  test(`two cancels by ${by} count each event once`, async (t) => {
    const db = await openWithDueEvents(t);
    const cancel = () => db.events.cancelEvents(selector);
    const [first, second] = await Promise.all([cancel(), cancel(), replaceAll(db, { meta })]);
    const unknown = by === "ids" ? ids.length : 0;
    assert.deepEqual([first, second], [counts(0, ids.length), { ...counts(0, 0), unknown }]);
  });

  test(`calls after a cancel by ${by} count none of its events, and one before counts all`, async (t) => {
    const db = await openWithDueEvents(t);
    const some = { topic: "t", ids: ["e9", "e99"] };
    const results = await Promise.all([
      db.events.rescheduleEvents(all, db.now),
      db.events.cancelEvents(selector),
      db.events.rescheduleEvents(some, db.now),
      db.events.cancelEvents(some),
    ]);
    const none = { ...counts(0, 0), unknown: 2 };
    assert.deepEqual(results, [counts(0, ids.length), counts(0, ids.length), none, none]);
  });

  for (const state of ["pending", "ready"]) {
    for (const [laterBy, later] of [
      ...byIdsOrPrefix,
      ["id", { topic: "t", ids: ["e9"] }] as const,
    ]) {
      test(`a reschedule by ${by} of ${state} events precedes a later one by ${laterBy}`, async (t) => {
        const db = await openWithDueEvents(t);
        if (state === "pending") await db.events.reschedule(all, db.now + HOUR);
        const at = db.now + 3 * HOUR;
        const results = await Promise.all([
          db.events.rescheduleEvents(selector, db.now + 2 * HOUR),
          db.events.rescheduleEvents(later, at),
        ]);
        const { items } = await db.events.listPending({ topic: "t", from: at, limit: 1000 });
        const count = laterBy === "id" ? 1 : ids.length;
        assert.deepEqual(
          [items.length, ...results.map((it) => [it.changed, it.finished, it.unknown])],
          [count, [ids.length, 0, 0], [count, 0, 0]],
        );
      });
    }
  }
}

test("a cancel counts a running event that a later call replaces as running", async (t) => {
  const db = await openWithDueEvents(t);
  await db.subscribe({ handlers: 1, credits: 1 });
  const [cancelled] = await Promise.all([db.events.cancelEvents(all), replaceAll(db, {})]);
  assert.deepEqual([cancelled.changed, cancelled.running], [ids.length, 1]);
});

test("a reschedule of fired events does not overwrite a later one", async (t) => {
  const db = await openWithDueEvents(t);
  const later = { topic: "t", ids: ids.slice(-1) };
  await Promise.all([
    db.events.reschedule(all, db.now + HOUR),
    db.events.reschedule(later, db.now),
  ]);
  assert.equal((await db.events.cancelEvents(later)).ready, 1);
});

async function publishAgain(db: EngineFixture, more: Record<string, string>): Promise<void> {
  const events = ids.map((id) => db.event(id, db.now, { meta: more }));
  await db.events.publishBatch(events, { allowDuplicate: true });
}

test("a cancel follows each of several events with the same id", async (t) => {
  const db = await openWithDueEvents(t);
  await publishAgain(db, meta);
  inPauses(t, db, (pause) => pause === 0 && db.events.reschedule(all, db.now + HOUR));
  assert.equal(await db.events.cancel(all), 2 * ids.length);
  assert.equal(await db.events.cancel(all), 0);
});

test("a reschedule counts an event once that has replaced several", async (t) => {
  const db = await openWithDueEvents(t);
  await publishAgain(db, meta);
  const replacing = replaceAll(db, {});
  assert.equal(await db.events.reschedule(all, db.now + 2 * HOUR), ids.length);
  await replacing;
});

for (const user of ["ann", "bob"]) {
  test(`a reschedule takes no other event with the same id for ${user}'s cancelled one`, async (t) => {
    const db = await openWithDueEvents(t);
    await publishAgain(db, { user: "bob" });
    inPauses(t, db, (pause) => pause === 0 && db.events.cancel({ topic: "t", meta: { user } }));
    // The cancel is later, so the reschedule counts its events too, but none of the others twice.
    assert.equal(await db.events.reschedule(all, db.now + HOUR), 2 * ids.length);
    assert.equal((await db.events.cancelEvents(all)).pending, ids.length);
  });
}

test("a cancel repeats the events of an operation that had to wait for a lock", async (t) => {
  const db = await openWithDueEvents(t);
  const { shard } = db.engine.shardParts;
  const run = shard.run.bind(shard);
  inPauses(t, db, async (pause) => {
    if (pause > 0) return;
    await db.events.reschedule(all, db.now + HOUR);
    const { mock } = t.mock.method(shard, "run", (operation: Parameters<typeof run>[0]) => {
      mock.restore();
      return run((tx) => {
        operation(tx);
        throw new RowsLockedError((rerun) => rerun());
      });
    });
  });
  assert.equal(await db.events.cancel(all), ids.length);
});

test("a cancel ends if its topic is deleted meanwhile", async (t) => {
  const db = await openWithDueEvents(t);
  inPauses(t, db, async (pause) => {
    assert.ok(pause < 100, "The cancel makes no progress");
    if (pause === 0) await db.events.deleteTopic("t");
  });
  assert.equal(await db.events.cancel(all), 0);
});

test("a cancel fails if its topic moves to another shard meanwhile", async (t) => {
  const db = await openWithDueEvents(t);
  const { shard, topics } = db.engine.shardParts;
  const { catalog } = topics.model;
  const { ref, row } = catalog.get("t");
  inPauses(t, db, async (pause) => {
    assert.ok(pause < 100, "The cancel makes no progress");
    if (pause === 0) await shard.execute((tx) => catalog.replace(tx, ref, { ...row, away: 1 }));
  });
  await assert.rejects(db.events.cancel(all), { code: "UNAVAILABLE", message: /is moving/ });
});

test("a cancel spares the events that get the offsets of a lost publish", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 1 } });
  await db.publish("first", db.now + HOUR);
  db.failAppend();
  const lost = assert.rejects(db.publishRange(0, 10, db.now + HOUR));
  const stop = inPauses(t, db, async (pause) => {
    if (pause > 0) return;
    await lost;
    await db.advance(2000);
    await db.publish("other", db.now + HOUR);
  });
  await assert.rejects(db.events.cancel({ topic: "t", prefix: "e" }), { code: "UNAVAILABLE" });
  stop();
  assert.equal(await db.events.cancel(all), 2);
});

for (const [by, selector] of byIdsOrPrefix) {
  test(`a cancel by ${by} that finds nothing fails if the cancel before it is lost`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { partitions: 1 } });
    await db.publish("e0", db.now + HOUR);
    db.log.hold();
    const lost = db.events.cancel({ topic: "t", ids: ["e0"] });
    const results = Promise.allSettled([lost, db.events.cancel(selector)]);
    await db.advance(10);
    db.failAppend();
    db.log.release();
    assert.deepEqual(
      (await results).map((it) => it.status),
      ["rejected", "rejected"],
    );
  });
}

const concurrentIds: Record<string, (n: number) => string[]> = {
  "the same id": () => ["e0"],
  "hundreds of different ids": (n) => Array.from({ length: 300 }, (_, k) => `e${300 * n + k}`),
};

for (const [what, idsOf] of Object.entries(concurrentIds)) {
  test(`concurrent reschedules of ${what} are not reported to each other`, async (t) => {
    const db = await EngineFixture.start(t);
    await db.publishRange(0, 3000, db.now + HOUR);
    const { mock } = t.mock.method(TrackedChange.prototype, "onEdited");
    const calls = Array.from({ length: 10 }, (_, n) =>
      db.events.reschedule({ topic: "t", ids: idsOf(n) }, db.now + 2 * HOUR),
    );
    const changed = (await Promise.all(calls)).reduce((sum, count) => sum + count);
    assert.deepEqual([changed, mock.callCount()], [10 * idsOf(0).length, changed]);
  });
}
