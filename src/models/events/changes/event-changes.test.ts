import assert from "node:assert/strict";
import { test } from "node:test";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { OperationTransaction } from "../../../shard/operation.ts";
import { endOffsetOfBlocksOlderThan } from "../dedup/find-event.ts";

const topic = "t";
const cancel = { kind: "cancel" } as const;

async function publish(db: EventsShard, prefix: string, count: number): Promise<void> {
  const at = db.clock.now() + 1_000_000;
  await db.publish(
    Array.from({ length: count }, (_, k) => ({ topic, id: `${prefix}${k}`, at, payload: "x" })),
  );
}

test("CancelRescheduleService finds pending events whose first entries the dedup index dropped", async () => {
  const db = await EventsShard.open({ dedupTtlMs: 1000 });
  const { changes, dedup, reads, retention } = db.model;
  await publish(db, "old", 20);
  await dedup.writeAdded(() => reads.pause());
  await db.clock.advance(1500);
  await retention.run({});
  assert.equal(dedup.index.hasOlder(db.clock.now() - 1000), false);
  assert.equal(await changes.find(topic, "new1"), undefined);
  assert.equal((await changes.find(topic, "old1"))?.partition.topic.name, topic);
  const ids = ["old1", "old2", "new1", "x"];
  const counts = await changes.changeAll({ topic, ids }, cancel);
  assert.deepEqual([counts.changed, counts.unknown], [2, 2]);
  assert.equal(await changes.find(topic, "old1"), undefined);
  const left = await db.shard.execute((tx) => {
    return changes.change(tx, { topic, ids: ["old1", "old3"] }, cancel);
  });
  assert.equal(left.changed, 1);
  await db.close();
});

test("endOffsetOfBlocksOlderThan() returns the offset at which the blocks of a given time begin", async () => {
  const db = await EventsShard.open({ partitions: 1 });
  const times: number[] = [];
  for (let batch = 0; batch < 9; batch++) {
    await publish(db, `${batch}/`, batch + 1);
    for (let k = 0; k <= batch; k++) times.push(db.clock.now());
    await db.clock.advance(100);
  }
  const partition = db.model.catalog.get(topic).partition(0);
  for (const time of new Set(times)) {
    for (const before of [time, time + 1]) {
      const older = times.filter((created) => created < before).length;
      assert.equal(endOffsetOfBlocksOlderThan(db.shard.durable, partition, before), older);
    }
  }
  await db.close();
});

test("CancelRescheduleService changes, in batches, the events that were pending when it was called", async () => {
  const db = await EventsShard.open({ partitions: 2 });
  for (let batch = 0; batch < 30; batch++) await publish(db, `${batch}/`, 200);
  const { changes } = db.model;
  const all = changes.changeAll({ topic, prefix: "" }, cancel);
  const running = { isDone: false };
  const done = all.then(() => (running.isDone = true));
  let published = 0;
  while (!running.isDone) {
    await publish(db, `meanwhile${published++}/`, 1);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await done;
  assert.ok(published > 5, "Other operations must come in between");
  assert.equal((await all).changed, 6000);
  assert.equal(db.model.catalog.get(topic).pending, published);
  await db.close();
});

test("one operation can change the events of a large block one by one", async () => {
  const db = await EventsShard.open({ partitions: 1 });
  await publish(db, "e", 2000);
  const { changes, catalog } = db.model;
  const sooner = { kind: "reschedule", at: db.clock.now() + 1000 } as const;
  const bytes = await db.shard.execute((tx) => {
    for (let k = 0; k < 1000; k++)
      changes.change(tx, { topic, ids: [`e${2 * k}`] }, k % 2 === 0 ? cancel : sooner);
    return tx.writtenBytes ?? Infinity;
  });
  assert.ok(bytes < 4_000_000, `It wrote ${bytes} bytes`);
  assert.equal(catalog.get(topic).pending, 1500);
  await db.clock.advance(2000);
  const states = ["e1996", "e1997", "e1998"].map((id) => changes.stateOf(topic, id));
  assert.deepEqual(await Promise.all(states), [undefined, "pending", "ready"]);
  assert.equal(catalog.get(topic).pending, 1000);
  await db.close();
});

test("cancels that split their block still count as freeing space", async () => {
  const db = await EventsShard.open({ partitions: 1 });
  await publish(db, "e", 2000);
  await db.shard.execute((tx) => {
    for (let k = 1000; k < 1500; k++)
      db.model.changes.change(tx, { topic, ids: [`e${k}`] }, cancel);
    assert.ok(tx instanceof OperationTransaction && db.shard.fitsFullDisk(tx));
  });
  await db.close();
});
