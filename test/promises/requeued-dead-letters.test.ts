/** A dead letter and the event that a seek has queued again are one job. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../support/engine-fixture.ts";

const topic = "t";

/** Starts a database in which these ids are dead letters of group "g". */
async function withDead(t: TestContext, ids: readonly string[]): Promise<EngineFixture> {
  const db = await EngineFixture.start(t, { topic: { maxAttempts: 1 } });
  const inbox = await db.subscribe({ credits: 2000, handlers: 2000 });
  await db.events.publishBatch(ids.map((id) => db.event(id)));
  await db.waitForIdle();
  await inbox.nackAll("broken");
  await inbox.close();
  await db.events.configureTopic(topic, { maxAttempts: 2 });
  return db;
}

test("a redrive after a seek reads neither the fired log nor a block for each removed event", async (t) => {
  const ids = Array.from({ length: 100 }, (_, n) => `dead${n}`);
  const db = await withDead(t, ids);
  await db.events.runRetention({ topic, maxAgeMs: 0 });
  await db.events.seekGroup("g", topic, { position: "earliest" });
  for (let n = 0; n < 50; n++) await db.publish(`e${n}`);
  await db.waitForIdle();
  const ranges = t.mock.method(db.engine.shardParts.shard.tip, "range").mock;
  assert.equal(await db.events.redriveDeadLetters({ topic }), 100);
  assert.ok(ranges.callCount() > 0 && ranges.callCount() < 20, `${ranges.callCount()} scans`);
  assert.equal((await db.subscribe()).ids.length, 150);
});
