import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import {
  eventFinishTimesPrefix,
  idOnlyBlockRecheckPrefix,
  prefixUpperBound,
} from "../topics/rows.ts";

const hour = 3_600_000;

/** Returns the size of the blocks, the number of check rows and the number of finish time rows. */
async function leftIn(db: EngineFixture): Promise<number[]> {
  const { tip } = db.events.scope.parts.options.shard;
  const rows = [idOnlyBlockRecheckPrefix(1, 0), eventFinishTimesPrefix(1, 0)].map((prefix) => {
    return [...tip.range(prefix, prefixUpperBound(prefix))].length;
  });
  return [(await db.events.listPartitions("t"))[0]?.bytes ?? -1, ...rows];
}

test("retention automatically removes the ids of late events when they expire", async (t) => {
  const db = await EngineFixture.start(t, { topic: { dedupTtlMs: hour, retentionMs: 1 } });
  await db.publish("a");
  await db.advance(10 * hour);
  await (await db.subscribe()).ackAll();
  await db.advance(hour - 1);
  assert.deepEqual(await leftIn(db), [24, 1, 1]);
  await db.advance(hour);
  assert.deepEqual(await leftIn(db), [0, 0, 0]);
});

test("the block of a dead letter has one check, however often the database starts", async (t) => {
  const topic = { dedupTtlMs: hour, retentionMs: 1, maxAttempts: 1 };
  const db = await EngineFixture.start(t, { topic });
  await db.publish("a");
  await (await db.subscribe()).nackAll("no");
  for (let round = 0; round < 3; round++) {
    await db.advance(1.3 * hour);
    assert.deepEqual(await leftIn(db), [24, 1, 0]);
    await db.restart();
  }
  await db.advance(hour / 2);
  await db.events.purgeDeadLetters({ topic: "t" });
  await db.advance(hour);
  assert.deepEqual(await leftIn(db), [0, 0, 0]);
});

test("all pieces of a block that a cancellation has split are removed", async (t) => {
  const db = await EngineFixture.start(t, { topic: { dedupTtlMs: hour, retentionMs: 1 } });
  const ids = Array.from({ length: 600 }, (_, k) => String(k).padEnd(120, "x"));
  await db.events.publishBatch(ids.map((id) => db.event(id)));
  const inbox = await db.subscribe();
  const [failed] = inbox.received.splice(0, 1);
  const later = { ok: false, error: "no", delayMs: 99 * hour } as const;
  await db.events.settleEncoded(failed?.deliveryId ?? "", later);
  await inbox.ackAll();
  await db.advance(3 * hour);
  assert.equal(await db.events.cancel({ topic: "t", ids: ids.slice(0, 1) }), 1);
  await db.advance(2 * hour);
  assert.deepEqual(await leftIn(db), [0, 0, 0]);
});
