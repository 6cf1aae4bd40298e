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
