import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { must } from "../../../base/assert.ts";
import type { GroupLimits } from "../groups/group-limits.ts";

const onePerKey: GroupLimits = { perKey: { tag: "k", concurrency: 1 } };

async function limited(t: TestContext, limits: GroupLimits) {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 10_000 } });
  await db.events.limitGroup("g", "t", limits);
  const replace = async (payload: string): Promise<void> => {
    const event = db.event("a", db.now, { payload, meta: { k: "ann" } });
    await db.events.publish(event, { replace: true });
    await db.waitForIdle();
  };
  return { db, replace };
}

for (const limits of [onePerKey, { concurrency: 1 }]) {
  test(`a replacement waits for the running handler: ${JSON.stringify(limits)}`, async (t) => {
    const { db, replace } = await limited(t, limits);
    const log: string[] = [];
    const worker = db.events.work({ topic: "t", group: "g", concurrency: 5 }, async (event) => {
      log.push(`start ${event.payload}`);
      await new Promise<void>((resolve) => db.clock.after(60_000, resolve));
      log.push(`end ${event.payload}`);
    });
    await replace("old");
    await replace("new");
    await db.events.limitGroup("g", "t", limits);
    await db.advance(130_000);
    await worker.close();
    assert.deepEqual(log, ["start old", "end old", "start new", "end new"]);
  });
}

const laterLimits: [before: GroupLimits, after: GroupLimits][] = [
  [{}, { concurrency: 1 }],
  [{}, onePerKey],
  [{}, { perKey: { tag: "k", ordered: true } }],
  [{ concurrency: 5 }, onePerKey],
  [{ perKey: { tag: "other", concurrency: 1 } }, onePerKey],
];
const meta = { k: "ann", other: "x", partition_key: "ann" };

for (const [before, after] of laterLimits) {
  for (const isKilled of [false, true]) {
    const name = `${JSON.stringify([before, after])}${isKilled ? ", after a kill" : ""}`;
    test(`a cancelled handler counts toward a later limit: ${name}`, async (t) => {
      const { db } = await limited(t, before);
      await db.events.publish(db.event("a", db.now, { meta }));
      const first = await db.subscribe({ subscriptionId: "s", heldIds: [], credits: 1 });
      const { deliveryId } = must(first.received[0]);
      await db.events.cancel({ topic: "t", ids: ["a"] });
      await db.waitForIdle();
      if (isKilled) await db.kill();
      else await first.close();
      await db.events.limitGroup("g", "t", after);
      await db.events.publish(db.event("b", db.now, { meta }));
      const other = await db.subscribe();
      await db.advance(1000);
      assert.deepEqual(other.ids, []);
      await assert.rejects(db.events.settleEncoded(deliveryId, { ok: true }), {
        code: "NOT_FOUND",
      });
      await db.waitForIdle();
      assert.deepEqual(other.ids, ["b"]);
    });
  }
}

test("the copy of a rescheduled retry waits for its handler under a later limit", async (t) => {
  const { db } = await limited(t, {});
  await db.events.publish(db.event("a", db.now, { meta }));
  const inbox = await db.subscribe();
  await db.events.settleEncoded(must(inbox.received[0]).deliveryId, {
    ok: false,
    error: "",
    delayMs: 1,
  });
  await db.advance(10);
  await db.events.reschedule({ topic: "t", ids: ["a"] }, db.now + 100);
  await db.events.limitGroup("g", "t", onePerKey);
  await db.advance(9000);
  assert.deepEqual(inbox.attempts, [1, 2]);
  await db.advance(1100);
  assert.deepEqual(inbox.attempts, [1, 2, 1]);
});

test("a cancelled event of a running batch counts toward a later limit of its key", async (t) => {
  const { db } = await limited(t, {});
  await db.events.publishBatch([
    db.event("a", db.now, { meta }),
    db.event("x", db.now, { meta: { ...meta, k: "bob" } }),
  ]);
  const inbox = await db.subscribe({ batchSize: 2 });
  await db.events.cancel({ topic: "t", ids: ["a"] });
  await db.events.limitGroup("g", "t", onePerKey);
  await db.events.publish(db.event("b", db.now, { meta }));
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, ["a", "x"]);
  await inbox.ack(inbox.received[0]);
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, ["a", "x", "b"]);
});

test("a remote handler's concurrency slot is freed when it responds or its lease expires", async (t) => {
  const { db, replace } = await limited(t, onePerKey);
  const { received } = await db.subscribe();
  const lastId = (): string => must(received.at(-1)).deliveryId;
  await replace("first");
  await replace("second");
  await db.advance(9_000);
  await assert.rejects(async () => db.events.extendEncoded(lastId()), { code: "NOT_FOUND" });
  await db.advance(9_000);
  assert.equal(received.length, 1);
  await db.advance(1_100);
  assert.equal(received.length, 2);
  await replace("third");
  assert.equal(received.length, 2);
  await assert.rejects(db.events.settleEncoded(lastId(), { ok: true }), { code: "NOT_FOUND" });
  await db.waitForIdle();
  assert.equal(received.length, 3);
});

test("the event after a cancelled event can be acknowledged after a restart", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.createGroup("g", "t");
  await db.publishRange(0, 2);
  await db.events.cancel({ topic: "t", ids: ["e0"] });
  const { received } = await db.subscribe();
  await db.kill();
  await db.events.settleEncoded(must(received[0]).deliveryId, { ok: true });
  assert.deepEqual((await db.subscribe()).ids, []);
});
