/** A dead letter and the event that a seek has queued again are one job. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { spyOnAppliedDrafts } from "../support/applied-drafts.ts";
import { EngineFixture } from "../support/engine-fixture.ts";

const topic = "t";
const onlyB = { topic, ids: ["b"] };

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

async function deadIds(db: EngineFixture): Promise<readonly string[]> {
  const { items } = await db.events.listDeadLetters({ topic, limit: 10_000 });
  assert.equal(db.events.counts().deadLetters, items.length);
  return items.map(({ id }) => id);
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

/** Each change, with the number of times that the job must run afterwards. */
const changes: [name: string, change: (db: EngineFixture) => Promise<unknown>, runs: number][] = [
  ["cancelled", (db) => db.events.cancel(onlyB), 0],
  ["cancelled in a transaction", (db) => db.engine.transact((tx) => tx.events.cancel(onlyB)), 0],
  ["rescheduled", (db) => db.events.reschedule(onlyB, db.now + 5000), 1],
  ["replaced", (db) => db.events.publish(db.event("b"), { replace: true }), 1],
];

for (const [name, change, runs] of changes) {
  test(`a requeued event that is ${name} leaves no dead letter to redrive`, async (t) => {
    for (const stage of ["queued", "delivered", "retrying"]) {
      const db = await withDead(t, ["a", "b"]);
      await db.events.seekGroup("g", topic, { position: { offset: 1 } });
      const early = stage === "queued" ? undefined : await db.subscribe();
      if (stage === "retrying") await early?.nackAll("again");
      early?.take();
      await change(db);
      assert.deepEqual(await deadIds(db), ["a"], stage);
      assert.equal(await db.events.redriveDeadLetters({ topic }), 1);
      const inbox = early ?? (await db.subscribe());
      await db.advance(6000);
      assert.deepEqual(inbox.ids.toSorted(), ["a", "b"].slice(0, 1 + runs), stage);
    }
  });
}

test("a large cancel in a transaction deletes the dead letters of requeued events", async (t) => {
  const ids = Array.from({ length: 1600 }, (_, n) => `e${n}`);
  const db = await withDead(t, ids);
  await db.events.seekGroup("g", topic, { position: { offset: 1 } });
  const drafts = spyOnAppliedDrafts(t);
  await db.engine.transactAsync(async (tx) => void (await tx.events.cancel({ topic, ids })));
  assert.equal(drafts.mock.callCount(), 1);
  assert.deepEqual(await deadIds(db), ["e0"]);
  await db.restart();
  assert.deepEqual(await deadIds(db), ["e0"]);
});

test("a cancel keeps the dead letter of a group that has not queued the event again", async (t) => {
  const db = await withDead(t, ["a", "b"]);
  await db.events.createGroup("other", topic);
  await db.events.seekGroup("g", topic, { position: "latest" });
  assert.equal(await db.events.cancel(onlyB), 1);
  assert.deepEqual(await deadIds(db), ["a", "b"]);
});

test("an event that succeeds after a seek is not reported as dead if its dead letter was purged", async (t) => {
  for (const batchSize of [1, 2]) {
    const db = await withDead(t, ["a", "b", "c"]);
    await db.events.purgeDeadLetters({ topic, ids: ["a", "b"] });
    await db.events.seekGroup("g", topic, { position: { offset: 1 } });
    await db.events.purgeDeadLetters({ topic });
    await (await db.subscribe({ batchSize })).ackAll();
    const results = await Promise.all(["a", "b", "c"].map((id) => db.events.result(topic, id)));
    assert.deepEqual(
      results.map((result) => result?.state),
      ["dead", "acknowledged", "acknowledged"],
    );
  }
});
