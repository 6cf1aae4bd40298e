/** Bindings run at their namespace's home, and write each event once through moves and faults. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { documentOf } from "../support/documents-fixture.ts";
import { moveHome, openStream, settleMoves, startAtHome } from "../support/home-histories.ts";
import { BucketShards } from "../support/sharded-buckets.ts";
import { seeds } from "../support/torture.ts";
import { ShardFaults } from "./shard-faults.ts";

async function bind(db: BucketShards, options: object = { topic: "t" }): Promise<void> {
  const engine = db.all.engine(0);
  const { context } = engine.openSession();
  engine.documentBindings.put(context, { name: "in", bucket: "b", ...options });
  await db.all.until(Promise.resolve(context.settled()));
}

function publish(db: BucketShards, ids: readonly number[], delayOf = (_id: number) => 0) {
  const events = ids.map((_id) => ({
    topic: "t",
    id: `e${_id}`,
    in: delayOf(_id),
    payload: JSON.stringify({ _id }),
  }));
  return db.all.until(db.all.engine(0).events.publishBatch(events));
}

function topicShards(db: BucketShards): number[] {
  return [0, 1, 2].filter((shard) => db.all.shards(0).topics.countOn(shard) > 0);
}

for (const source of [{ topic: "t" }, { pattern: "t*" }]) {
  test(`a binding of ${JSON.stringify(source)} creates its bucket, and then needs only the home`, async (t) => {
    const db = await startAtHome(t, 1);
    await bind(db, { ...source, bucket: "new" });
    await publish(db, [0, 1], (id) => id * 3_000);
    await settleMoves(db);
    assert.deepEqual([topicShards(db), db.stored()], [[1], [0, 1, 0]]);
    db.all.kill(0);
    db.all.kill(2);
    await settleMoves(db);
    assert.deepEqual(await db.find("new", {}, 1), [{ _id: 0 }, { _id: 1 }]);
  });
}

test("a binding follows its namespace, and keeps the order of its events", async (t) => {
  const db = await startAtHome(t, 0);
  const ids = [...Array(600).keys()];
  const stream = await openStream(db);
  await bind(db);
  await publish(db, ids, (id) => 2_000 * Math.floor(id / 200) + 2 * (id % 200));
  for (const home of [1, 2, 0]) {
    await moveHome(db, home);
    assert.deepEqual(topicShards(db), [home]);
  }
  assert.deepEqual(await stream.read(), ids);
});

test("a binding gathers a divided topic, and stops on its shard when it is deleted", async (t) => {
  const db = await startAtHome(t, 1);
  const engine = db.all.engine(0);
  await db.all.until(engine.events.configureTopic("t", { partitions: 2 }));
  db.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 2, partitions: [1] });
  await settleMoves(db);
  await publish(db, [0, 1, 2, 3]);
  await bind(db);
  await settleMoves(db);
  assert.deepEqual(topicShards(db), [1]);
  const deleted = engine.events.deleteGroup("binding:documents:in", "t");
  await assert.rejects(db.all.until(deleted), { code: "PERMISSION_DENIED" });
  await db.all.until(engine.events.deleteTopic("t"));
  await publish(db, [5]);
  await settleMoves(db);
  const { context } = engine.openSession();
  engine.documentBindings.delete(context, "in");
  await db.all.until(Promise.resolve(context.settled()));
  await publish(db, [4]);
  await settleMoves(db);
  assert.equal((await db.find("b")).length, 5);
});

for (const seed of seeds(2, 30)) {
  test(`a binding writes each event once in faults during moves, seed ${seed}`, async (t) => {
    const db = await BucketShards.start(t, {
      seed,
      delayMsMax: 2,
      scattersGlobal: false,
      changeHistory: "home",
    });
    const { random } = db.all;
    const count = 400;
    await db.run({ insert: "b", documents: [{ _id: 0, n: 0 }] });
    await moveHome(db, 1);
    await bind(db, {
      topic: "t",
      filter: documentOf({ _id: 0 }),
      update: documentOf({ $inc: { n: 1 } }),
    });
    await publish(db, [...Array(count).keys()], (id) => 20 * id);
    const faults = new ShardFaults(db.all, 600);
    for (let fault = 0; fault < 20; fault++) {
      // A move fails if a fault interrupts it or its target shard is drained.
      const moved =
        fault % 2 === 0
          ? db.beginMove("b", must([0, 1, 2, "_id"][random.below(4)]))
          : db.all.shards(0).balancer.moveNamespace("global", random.below(3));
      moved.catch(() => {});
      await db.all.time.advance(random.below(150));
      await faults.disturb();
    }
    await faults.rest();
    assert.deepEqual(await db.find("b"), [{ _id: 0, n: count }]);
  });
}
