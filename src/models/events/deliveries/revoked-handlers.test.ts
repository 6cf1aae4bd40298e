/** A handler whose delivery a seek or a rollback has revoked keeps its concurrency slot. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { must } from "../../../base/assert.ts";
import type { GroupLimits } from "../groups/group-limits.ts";
import { cancelledReason } from "../groups/unanswered.ts";

const meta = { k: "ann", partition_key: "ann" };
const onePerKey = { perKey: { tag: "k", concurrency: 1 } };
/** The options of a consumer that reconnects after a restart. */
const returning = { subscriptionId: "s", heldIds: [] };

/** Returns a database in which a remote handler is running the first of three events. */
async function running(t: TestContext, limits: GroupLimits, more = {}) {
  const db = await EngineFixture.start(t);
  await db.events.limitGroup("g", "t", limits);
  await db.events.publishBatch(Array.from("abc", (id) => db.event(id, db.now, { meta })));
  const inbox = await db.subscribe({ ...returning, ...more });
  const { deliveryId } = must(inbox.take()[0]);
  const seek = async (): Promise<void> => {
    await db.events.seekGroup("g", "t", { position: "earliest" });
    await db.waitForIdle();
  };
  const endHandler = async (): Promise<void> => {
    await assert.rejects(db.events.settleEncoded(deliveryId, { ok: true }), { code: "NOT_FOUND" });
    await db.waitForIdle();
  };
  return { db, inbox, seek, endHandler };
}

for (const limits of [onePerKey, { concurrency: 1 }]) {
  const name = JSON.stringify(limits);

  test(`a handler keeps its slot after a seek: ${name}`, async (t) => {
    const { inbox, seek, endHandler } = await running(t, limits);
    await seek();
    assert.deepEqual(inbox.ids, []);
    await endHandler();
    assert.deepEqual(inbox.ids, ["a"]);
  });

  test(`the slot is free when the handler's lease expires: ${name}`, async (t) => {
    const { db, inbox, seek } = await running(t, limits);
    await seek();
    await db.advance(29_000);
    assert.deepEqual(inbox.ids, []);
    await db.advance(2000);
    assert.deepEqual(inbox.ids, ["a"]);
  });

  for (const isCancelled of [false, true]) {
    test(`the slot survives two seeks and a kill: ${name}, cancelled: ${isCancelled}`, async (t) => {
      const { db, seek, endHandler } = await running(t, limits);
      if (isCancelled) await db.events.cancel({ topic: "t", ids: ["a"] });
      await seek();
      await seek();
      await db.kill();
      const other = await db.subscribe();
      await db.advance(20_000);
      assert.deepEqual(other.ids, []);
      await endHandler();
      const next = isCancelled ? "b" : "a";
      assert.deepEqual(other.ids, [next]);
      await db.kill();
      assert.deepEqual((await db.subscribe()).ids, [next]);
    });
  }
}

test("a limit that is set after a seek counts the handler under its key", async (t) => {
  const { db, inbox, seek, endHandler } = await running(t, { concurrency: 1 });
  await seek();
  await db.events.limitGroup("g", "t", onePerKey);
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, []);
  await endHandler();
  assert.deepEqual(inbox.ids, ["a"]);
});

test("the end of a revoked handler does not delete the lease of the next delivery", async (t) => {
  const { db, inbox, seek, endHandler } = await running(t, { concurrency: 1 });
  await seek();
  await db.events.limitGroup("g", "t", { concurrency: 2 });
  await db.waitForIdle();
  assert.deepEqual(inbox.ids, ["a"]);
  await endHandler();
  await db.kill();
  assert.deepEqual((await db.subscribe()).ids, []);
});

test("the handler of a batch keeps its slots after lost writes", async (t) => {
  const { db, inbox, endHandler } = await running(t, { concurrency: 2 }, { batchSize: 2 });
  db.failAppend();
  await assert.rejects(db.publish("lost"), { code: "IO" });
  await db.advance(5000);
  assert.deepEqual(inbox.ids, []);
  await endHandler();
  assert.deepEqual(inbox.ids, ["a", "b"]);
});

test("a seek gives the reason for which a client returns an event that it has only buffered", async (t) => {
  const { inbox, seek } = await running(t, { concurrency: 1 });
  const reasons: string[] = [];
  Object.assign(inbox, { revoked: (_: unknown, reason: string) => reasons.push(reason) });
  await seek();
  assert.deepEqual(reasons, [cancelledReason]);
});
