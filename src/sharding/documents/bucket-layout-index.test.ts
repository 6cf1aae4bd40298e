import assert from "node:assert/strict";
import { test } from "node:test";
import { defineBuckets } from "../../../test/support/many-buckets.ts";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { startTenants } from "../../../test/support/sharded-tenants.ts";
import { must } from "../../base/assert.ts";
import { BucketCatalog } from "../../models/documents/catalog.ts";
import { placementOf } from "../../models/documents/placement.ts";
import { bucketDefinitionKey, bucketDefinitionRange } from "../../models/documents/rows.ts";
import { BucketLayoutIndex, LOADED_DEFINITIONS_PER_STEP } from "./bucket-layout-index.ts";
import { isRemoteBucket } from "./catalog-replicator.ts";

function assertIndexesMatchRows({ all }: BucketShards): void {
  for (const shard of all.storages.keys()) {
    const { layouts } = all.shards(shard).documents;
    const buckets = [...new BucketCatalog().list(all.engine(shard).shardParts.shard.tip)];
    const expected = buckets.map(({ namespaceId, name, uuid, ...bucket }) => {
      const { shards, key, move } = placementOf(bucket);
      const isPlaced = bucket.placement !== undefined;
      const layout = {
        shards,
        isDivided: key !== undefined,
        isMoving: move !== undefined,
        isPlaced,
      };
      return { namespaceId, name, uuid: uuid.toString("hex"), layout };
    });
    assert.deepEqual(new Set(layouts.select(() => true)), new Set(expected));
    for (const bucket of expected) assert.deepEqual(layouts.find(bucket.uuid), bucket);
    assert.equal(layouts.hasRemote, buckets.some(isRemoteBucket));
    const global = expected.filter(({ namespaceId }) => namespaceId === 0);
    assert.deepEqual(layouts.shardsOf(0), new Set(global.flatMap(({ layout }) => layout.shards)));
  }
}

test("BucketLayoutIndex matches the definitions on every shard while they change", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off" });
  const rename = (from: string, to: string) => {
    return db.run({ renameCollection: from, to, dropTarget: true, $db: "admin" });
  };
  const failNextWrite = (shard: number) => db.all.storages[shard]?.disk.failNext("write", "EIO");
  const changes = [
    () => db.run({ insert: "b", documents: keyedDocuments(3) }),
    () => db.run({ create: "c" }),
    () => db.move("b", 1),
    () => rename("global.b", "global.a"),
    () => rename("global.a", "global.c"),
    () => db.aggregate("c", [{ $out: "d" }]),
    () => db.divide("d"),
    () => (failNextWrite(0), db.ask({ drop: "c" })),
    () => (failNextWrite(2), db.ask({ drop: "d" })),
    async () => {
      const tx = db.transaction(1);
      await tx.ask({ create: "e" });
      await tx.commit();
    },
    () => db.run({ dropDatabase: 1 }),
  ];
  for (const change of changes) {
    assertIndexesMatchRows(db);
    const changing = change();
    for (let ms = 0; ms < 10; ms++) {
      await db.all.time.advance(1);
      assertIndexesMatchRows(db);
    }
    await changing;
    await db.all.time.advance(3_000);
  }
  assertIndexesMatchRows(db);
  assert.equal(db.all.shards(0).documents.hasRemoteBuckets, false);
});

test("moves, and the transactions that follow them, scan no definitions", async (t) => {
  const { db, all, request, settled, shardsOf } = await startTenants(t, 2);
  const transact = async (session: number): Promise<void> => {
    const tx = db.transaction(session);
    await tx.ask({ find: "x", $db: "t1" });
    await tx.commit();
  };
  for (const shard of all.storages.keys()) all.shards(shard).documents.layouts.shardsOf(0);
  const scans = all.storages.map((_, at) => {
    return t.mock.method(all.engine(at).documents.shardParts.parts.buckets.catalog, "list");
  });
  const ranges = t.mock.method(all.engine(0).shardParts.shard.tip, "range");
  await request({ kind: "move bucket", namespace: "t1", bucket: "x", shard: 2 });
  await settled();
  await transact(1);
  await request({ kind: "move namespace", namespace: "t1", shard: 1 });
  await settled();
  await db.run({ create: "y", $db: "t1" });
  await transact(2);
  assert.equal(shardsOf("t1"), "1111");
  const dropped = { kind: "bucket", namespaceId: 1, name: "z", id: "00" } as const;
  assert.equal(must(all.shards(0).documents.placer).find(dropped), undefined);
  assert.deepEqual(
    scans.map(({ mock }) => mock.callCount()),
    [0, 0, 0],
  );
  const { start } = bucketDefinitionRange();
  assert.equal(ranges.mock.calls.filter((call) => call.arguments[0] === start).length, 0);
});

test("a start loads the definitions in slices, and continues an interrupted move", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off" });
  const { all } = db;
  await defineBuckets(all, { count: 5_000 });
  await db.run({ insert: "z", documents: keyedDocuments(3) });
  await db.move("z", 2);
  all.kill(1);
  db.beginMove("z", 1).catch(() => {});
  await all.time.advance(10);
  let [loaded, loadedMax] = [0, 0];
  const { toString } = Buffer.prototype as Buffer;
  // The index converts each UUID once.
  Buffer.prototype.toString = function (this: Buffer, ...args: Parameters<Buffer["toString"]>) {
    if (args[0] === "hex" && loaded++ === 0) queueMicrotask(() => (loaded = 0));
    loadedMax = Math.max(loadedMax, loaded);
    return toString.apply(this, args);
  };
  t.after(() => void (Buffer.prototype.toString = toString));
  await all.restart(0);
  assert.ok(loadedMax > 0 && loadedMax < 5_000, `${loadedMax} definitions in a step`);
  await all.restart(1);
  await all.time.advance(2_000);
  assert.deepEqual(db.stored(), [0, 3, 0]);
  assertIndexesMatchRows(db);
});

test("BucketLayoutIndex loads the rest when it is changed between two steps", async (t) => {
  const { all } = await BucketShards.start(t, { balancer: "off" });
  const count = 3 * LOADED_DEFINITIONS_PER_STEP;
  await defineBuckets(all, { count });
  let loaded = 0;
  const index = new BucketLayoutIndex(all.engine(0).shardParts.shard.tip, () => loaded++);
  const steps = index.load(() => false);
  steps.next();
  assert.equal(loaded, LOADED_DEFINITIONS_PER_STEP);
  index.update(bucketDefinitionKey(0, "b99"), undefined);
  assert.equal(steps.next().done, true);
  assert.deepEqual([loaded, [...index.all()].length], [count, count - 1]);
});

test("after lost writes, only the lost definitions are read again", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off" });
  await defineBuckets(db.all, { count: 3 });
  const { layouts } = db.all.shards(0).documents;
  const [first, ...others] = layouts.all();
  db.all.storages[0]?.disk.failNext("write", "EIO");
  const reply = await db.ask({ renameCollection: "global.b0", to: "global.c", $db: "admin" });
  assert.notEqual(reply["errmsg"], undefined);
  assertIndexesMatchRows(db);
  assert.equal(layouts.find(must(first).uuid)?.name, "b0");
  for (const bucket of others) assert.equal(layouts.find(bucket.uuid), bucket);
});
