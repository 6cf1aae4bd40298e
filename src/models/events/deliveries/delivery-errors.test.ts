import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { must } from "../../../base/assert.ts";

const ack = { ok: true } as const;
const nack = { ok: false, error: "no" } as const;
const isSettled = { isSettled: true };
const isNotStored = {};

/** The first of two events was delivered, and then the server was killed. */
async function killed(t: TestContext, answer?: typeof ack | typeof nack) {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 2);
  const { deliveryId } = must((await db.subscribe({ credits: 1, handlers: 1 })).received[0]);
  if (answer !== undefined) await db.events.settleEncoded(deliveryId, answer);
  await db.kill();
  const refuses = (outcome: typeof ack | typeof nack, details: object): Promise<void> => {
    const answered = db.events.settleEncoded(deliveryId, outcome);
    return assert.rejects(answered, { code: "NOT_FOUND", details });
  };
  return { db, refuses };
}

test("a repeated response learns that the first response was stored", async (t) => {
  for (const answer of [ack, nack]) await (await killed(t, answer)).refuses(answer, isSettled);
});

test("a response for an event that another consumer holds is not reported as stored", async (t) => {
  const inBatch = await killed(t);
  assert.equal((await inBatch.db.subscribe({ batchSize: 2 })).deliveries[0]?.events.length, 2);
  await inBatch.refuses(ack, isNotStored);
  await inBatch.refuses(nack, isNotStored);
  const alone = await killed(t);
  await alone.db.subscribe();
  await alone.refuses(nack, isNotStored);
});

test("a response that follows a seek of the group is not reported as stored", async (t) => {
  const { db, refuses } = await killed(t);
  await db.events.seekGroup("g", "t", { position: "earliest" });
  await refuses(ack, isNotStored);
});
