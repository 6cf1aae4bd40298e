import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { ageDedupIndex, eventsModelOf } from "../../../../test/support/old-ids.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import { putPartitionCheckpoint } from "../topics/partition-checkpoint.ts";
import { dedupIdUpgradeMarkerKey } from "../topics/rows.ts";

const hour = 3_600_000;

/**
 * Simulates an earlier release: old ids are not indexed, and the first two events have no blocks.
 */
async function asBefore(db: EngineFixture): Promise<void> {
  const { catalog, dedup } = eventsModelOf(db);
  const partition = catalog.get("t").partition(0);
  await ageDedupIndex(db, 0);
  dedup.expire(db.now + 1);
  await db.events.scope.parts.options.shard.execute((tx) => {
    for (const key of [0, 1].map((offset) => partition.blocksPrefix + encodeKeyU48(offset))) {
      partition.bytes -= tx.get(key)?.length ?? 0;
      tx.delete(key);
    }
    putPartitionCheckpoint(tx, partition);
    tx.delete(dedupIdUpgradeMarkerKey);
  });
}

test("restoreMissingDedupIds() makes the unfinished events of an earlier release known", async (t) => {
  const topic = { dedupTtlMs: hour, retentionMs: 1, maxAttempts: 1 };
  const db = await EngineFixture.start(t, { topic });
  for (const id of ["postponed", "dead"]) await db.publish(id);
  const inbox = await db.subscribe();
  const [postponed, dead] = inbox.take();
  await db.engine.transact((tx) => tx.events.postpone(postponed?.deliveryId ?? "", 99 * hour));
  await inbox.nack(dead);
  await inbox.close();
  await db.publish("ready");
  await db.publish("pending", db.now + 99 * hour);
  await db.advance(5 * hour);
  const before = await db.events.listPartitions("t");
  await asBefore(db);
  assert.equal(await db.events.eventState("t", "pending"), undefined);
  await db.kill();
  assert.deepEqual(await db.events.listPartitions("t"), before);
  await db.events.redriveDeadLetters({ topic: "t" });
  const ids = ["postponed", "dead", "ready", "pending"];
  for (const between of [async () => {}, () => db.kill()]) {
    await between();
    for (const id of ids) assert.equal((await db.publish(id)).duplicate, true, id);
    assert.ok(db.events.scope.parts.options.shard.durable.get(dedupIdUpgradeMarkerKey));
  }
  assert.equal(await db.events.cancel({ topic: "t", ids }), 4);
});
