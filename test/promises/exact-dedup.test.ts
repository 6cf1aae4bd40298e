/** Promise 7: an event id is stored only once within the deduplication window, despite failures. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { EngineFixture } from "../support/engine-fixture.ts";
import { rounds } from "../support/torture.ts";

const hour = 3_600_000;
/** The extra time for which an id is remembered when the deduplication window is one hour. */
const grace = hour / 100;

test("an id is a duplicate in the same batch, the next one, and at the same time", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 4 } });
  const batch = await db.events.publishBatch(["a", "b", "a", "c", "a"].map((id) => db.event(id)));
  assert.deepEqual([batch.published, batch.duplicates, batch.errors], [3, 2, []]);
  const again = await db.events.publishBatch(["c", "d"].map((id) => db.event(id)));
  assert.deepEqual([again.published, again.duplicates], [1, 1]);
  const receipts = await Promise.all(Array.from({ length: 50 }, () => db.publish("e")));
  assert.equal(receipts.filter(({ duplicate }) => !duplicate).length, 1);
  const places = receipts.map(({ partition, offset }) => `${partition}:${offset}`);
  assert.equal(new Set(places).size, 1);
  const inbox = await db.subscribe();
  assert.deepEqual([...inbox.ids].sort(), ["a", "b", "c", "d", "e"]);
});

test("a duplicate returns the original's position while pending, after firing and after a restart", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 4 } });
  const first = await db.publish("a", db.now + hour);
  const place = { partition: first.partition, offset: first.offset };
  const check = async (): Promise<void> => {
    // A different time, payload or partition key does not affect deduplication.
    const more = { payload: "other", meta: { partition_key: `${db.now}` } };
    const { duplicate, partition, offset } = await db.publish("a", db.now + 5, more);
    assert.deepEqual({ duplicate, partition, offset }, { duplicate: true, ...place });
  };
  await check();
  await db.kill();
  await check();
  await db.advance(2 * hour);
  await check();
  await db.restart();
  await check();
});

test("ids are scoped to their topic and compared byte by byte", async (t) => {
  const db = await EngineFixture.start(t);
  assert.equal((await db.publish("a")).duplicate, false);
  assert.equal((await db.publish("a", db.now, { topic: "other" })).duplicate, false);
  for (const id of ["A", "a ", "a\0", "\u00e1", "a\u0301", "aa"]) {
    assert.equal((await db.publish(id)).duplicate, false, JSON.stringify(id));
    assert.equal((await db.publish(id)).duplicate, true, JSON.stringify(id));
  }
});

test("an id may be used again when the topic's dedup time is over, not before", async (t) => {
  const db = await EngineFixture.start(t, { topic: { dedupTtlMs: hour } });
  (await db.subscribe()).isAcking = true;
  await db.publish("a");
  await db.advance(hour + grace - 1);
  assert.equal((await db.publish("a")).duplicate, true);
  await db.advance(1);
  assert.equal((await db.publish("a")).duplicate, false);
  // The deduplication window now starts at the second publish.
  await db.advance(hour + grace - 1);
  assert.equal((await db.publish("a")).duplicate, true);
  await db.kill();
  assert.equal((await db.publish("a")).duplicate, true);
  await db.advance(1);
  assert.equal((await db.publish("a")).duplicate, false);
});

test("an id is not used again as long as its event is pending", async (t) => {
  const db = await EngineFixture.start(t, { topic: { dedupTtlMs: hour } });
  const { offset } = await db.publish("a", db.now + 10 * hour);
  for (const between of [async () => {}, () => db.kill(), () => db.restart()]) {
    await db.advance(2 * hour);
    await between();
    const again = await db.publish("a");
    assert.deepEqual([again.duplicate, again.offset], [true, offset]);
  }
  await db.events.reschedule({ topic: "t", ids: ["a"] }, db.now + 20 * hour);
  await db.advance(19 * hour);
  assert.equal((await db.publish("a")).duplicate, true);
  (await db.subscribe()).isAcking = true;
  await db.advance(hour);
  assert.equal((await db.publish("a")).duplicate, true);
  await db.advance(hour + grace);
  assert.equal((await db.publish("a")).duplicate, false);
  await db.publish("b", db.now + 10 * hour);
  await db.advance(2 * hour);
  assert.equal(await db.events.cancel({ topic: "t", ids: ["b"] }), 1);
  assert.equal((await db.publish("b")).duplicate, false);
});

test("a publish that is lost does not poison the id", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("kept");
  db.failAppend();
  const lost = await Promise.allSettled([db.publish("a"), db.publish("a"), db.publish("kept")]);
  assert.deepEqual(
    lost.map(({ status }) => status),
    // "kept" was durable, but its reply depended on state that was not.
    ["rejected", "rejected", "rejected"],
  );
  await db.advance(300);
  const { duplicate, offset } = await db.publish("a");
  assert.deepEqual([duplicate, offset], [false, 1]);
  assert.equal((await db.publish("a")).duplicate, true);
  assert.equal((await db.publish("kept")).duplicate, true);
  assert.deepEqual((await db.subscribe()).ids, ["kept", "a"]);
});

test("a batch or a transaction that is refused does not poison its ids", async (t) => {
  const db = await EngineFixture.start(t);
  const undone = db.engine.transact((tx) => {
    tx.events.publish(db.event("a"));
    tx.events.publish(db.event("b"));
    throw new Error("Changed my mind");
  });
  await assert.rejects(undone, /Changed my mind/);
  const bad = [db.event("a"), { ...db.event("b"), payload: {} as unknown as string }];
  const half = await db.events.publishBatch(bad);
  assert.deepEqual([half.published, half.errors.length], [1, 1]);
  const batch = await db.events.publishBatch([db.event("a"), db.event(""), db.event("b")]);
  assert.deepEqual([batch.published, batch.duplicates, batch.errors.length], [1, 1, 1]);
});

test("allowDuplicate stores the event again, and the first event remains the original", async (t) => {
  const db = await EngineFixture.start(t);
  const first = await db.publish("a");
  const second = await db.events.publish(db.event("a"), { allowDuplicate: true });
  assert.deepEqual([second.duplicate, second.offset], [false, first.offset + 1]);
  assert.equal((await db.publish("a")).offset, first.offset);
  const events = ["a", "a"].map((id) => db.event(id));
  assert.equal((await db.events.publishBatch(events, { allowDuplicate: true })).published, 2);
  await db.kill();
  const receipt = await db.publish("a");
  assert.deepEqual([receipt.duplicate, receipt.offset], [true, first.offset]);
  assert.deepEqual((await db.subscribe()).ids, ["a", "a", "a", "a"]);
});

test("all events with an id are found and cancelled, including after restarts", async (t) => {
  const db = await EngineFixture.start(t);
  const later = db.now + 1000;
  const again = { allowDuplicate: true };
  const publish = async (): Promise<void> => {
    await db.publish("a", later);
    for (let k = 0; k < 3; k++) await db.events.publish(db.event("a", later + k), again);
  };
  const cancel = async () => (await db.events.cancelEvents({ topic: "t", ids: ["a"] })).changed;
  for (const between of [async () => {}, () => db.kill(), () => db.restart()]) {
    await publish();
    await between();
    assert.equal(await db.events.eventState("t", "a"), "pending");
    assert.equal(await cancel(), 4);
    assert.equal(await db.events.eventState("t", "a"), undefined);
    assert.equal(await db.events.get("t", "a"), undefined);
    assert.equal(await cancel(), 0);
  }
  await publish();
  const replaced = await db.events.publish(db.event("a", later), { replace: true });
  assert.equal(replaced.replaced, "pending");
  assert.equal(await db.events.reschedule({ topic: "t", ids: ["a"] }, later + 5), 1);
  const count = await db.engine.transact((tx) => {
    tx.events.publish(db.event("a", later), again);
    return tx.events.cancel({ topic: "t", ids: ["a"] });
  });
  assert.equal(count, 2);
});

test("an id shared by very many events selects all of them", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 3 } });
  const selector = { topic: "t", ids: ["a", "b"] };
  for (const between of [async () => {}, () => db.kill()]) {
    const events = Array.from({ length: 500 }, (_, k) => db.event("a", db.now + 1000 + k));
    await db.events.publishBatch([...events, db.event("b", db.now + 1)], { allowDuplicate: true });
    await between();
    assert.equal((await db.events.cancelEvents(selector)).changed, 501);
    assert.equal(await db.events.get("t", "a"), undefined);
    assert.equal((await db.events.listPending({ topic: "t" })).items.length, 0);
    await db.events.publishBatch(events, { allowDuplicate: true });
    const receipt = await db.events.publish(db.event("a", db.now + 5000), { replace: true });
    assert.equal(receipt.replaced, "pending");
    assert.equal((await db.events.listPending({ topic: "t" })).items.length, 1);
    assert.equal(await db.events.eventState("t", "a"), "pending");
    assert.equal(await db.events.cancel(selector), 1);
  }
});

test("when several events share an id, an unfinished one is reported", async (t) => {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe();
  const { offset } = await db.publish("a", db.now + 1000);
  await db.events.publish(db.event("a"), { allowDuplicate: true });
  await db.waitForIdle();
  await inbox.ackAll();
  assert.equal(await db.events.eventState("t", "a"), "pending");
  assert.equal((await db.events.get("t", "a"))?.offset, offset);
  await db.advance(1000);
  await inbox.ackAll();
  assert.equal(await db.events.eventState("t", "a"), "acknowledged");
  assert.equal((await db.events.get("t", "a"))?.offset, offset + 1);
});

test("an event that replaced a finished one is found after a restart", async (t) => {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe();
  await db.publish("a");
  await db.waitForIdle();
  await inbox.ackAll();
  await db.events.publish(db.event("a", db.now + 60_000), { replace: true });
  await db.kill();
  assert.equal(await db.events.eventState("t", "a"), "pending");
  assert.equal(await db.events.cancel({ topic: "t", ids: ["a"] }), 1);
});

test("deduplication is exact for any sequence of publishes, failures, kills and delays", async (t) => {
  const anyId = fc.integer({ min: 0, max: 12 }).map((n) => `id-${n}`);
  const step = fc.oneof(
    {
      weight: 6,
      arbitrary: fc.record({
        kind: fc.constant("publish" as const),
        ids: fc.array(anyId, { minLength: 1, maxLength: 6 }),
        isLost: fc.nat(5).map((n) => n === 0),
      }),
    },
    { weight: 2, arbitrary: fc.record({ kind: fc.constant("advance" as const), ms: fc.nat(700) }) },
    { weight: 1, arbitrary: fc.constant({ kind: "kill" as const }) },
    { weight: 1, arbitrary: fc.constant({ kind: "flush" as const }) },
  );
  const ttl = 1000;
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 40, size: "max" }), async (steps) => {
      const topic = { partitions: 3, dedupTtlMs: ttl, retentionMs: 1 };
      const db = await EngineFixture.start(t, { topic });
      const consume = async (): Promise<void> => {
        const inbox = await db.subscribe();
        inbox.isAcking = true;
      };
      await consume();
      const known = new Map<string, number>();
      let lost = 0;
      for (const each of steps) {
        if (each.kind === "advance") await db.advance(each.ms);
        else if (each.kind === "kill") await db.kill().then(consume);
        else if (each.kind === "flush") await db.engine.admin.compact();
        else if (each.isLost) {
          db.failAppend();
          // Add a new id, because a batch of only duplicates would write nothing.
          const events = [...each.ids, `lost-${lost++}`].map((id) => db.event(id, db.now + 1e6));
          await assert.rejects(db.events.publishBatch(events));
          await db.advance(300);
        } else {
          const fresh = new Set(each.ids.filter((id) => (known.get(id) ?? 0) <= db.now));
          const batch = await db.events.publishBatch(each.ids.map((id) => db.event(id)));
          assert.equal(batch.published, fresh.size, `${each.ids} of which new: ${[...fresh]}`);
          for (const id of fresh) known.set(id, db.now + ttl + ttl / 100);
          await db.waitForIdle();
        }
      }
      await db.stop();
    }),
    { numRuns: rounds(12, 1000) },
  );
});
