import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { startTenants } from "../../../test/support/sharded-tenants.ts";
import { must } from "../../base/assert.ts";
import { BucketCatalog } from "../../models/documents/catalog.ts";
import { placementOf } from "../../models/documents/placement.ts";
import { bucketDefinitionRange } from "../../models/documents/rows.ts";
import { isRemoteBucket } from "./catalog-replicator.ts";

function assertIndexesMatchRows({ all }: BucketShards): void {
  for (const shard of all.storages.keys()) {
    const { layouts } = all.shards(shard).documents;
    const buckets = [...new BucketCatalog().list(all.engine(shard).shardParts.shard.tip)];
    const expected = buckets.map(({ namespaceId, name, uuid, ...bucket }) => {
      const { shards, key, move } = placementOf(bucket);
      const layout = { shards, isDivided: key !== undefined, isMoving: move !== undefined };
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
