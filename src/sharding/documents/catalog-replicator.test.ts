import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { removeCollatedIdIndexes } from "../../../test/support/stale-indexes.ts";
import { hashedKeyPattern, shardOfDocument } from "../../models/documents/placement.ts";

test("a definition applies on all shards when it is acknowledged", async (t) => {
  const db = await BucketShards.divided(t, 30);
  await db.run({ collMod: "b", validator: { k: { $lt: 0 } } });
  const refused = await db.ask(
    { insert: "b", documents: keyedDocuments(9, 30), ordered: false },
    1,
  );
  assert.equal(refused["n"], 0);
  await db.run({ renameCollection: "global.b", to: "other.c", $db: "admin" });
  assert.deepEqual(await db.find("c", { $db: "other" }, 2), keyedDocuments(30));
  const client = db.all.connect(1);
  await db.all.until(client.pipeline("NAMESPACE REMOVE other", "NAMESPACE PURGE other"));
  assert.deepEqual(db.stored(), [0, 0, 0]);
});

test("a shard that was down drops its part of a bucket that was dropped meanwhile", async (t) => {
  const db = await BucketShards.divided(t, 30);
  db.all.kill(2);
  await db.run({ drop: "b" });
  await db.all.restart(2);
  assert.deepEqual(db.stored(), [0, 0, 0]);
});

test("a divided bucket of 0.2.0 gets its index on collated ids on all shards", async (t) => {
  const db = await BucketShards.start(t);
  await db.run({ create: "b", collation: { locale: "en", strength: 2 } });
  await db.divide("b", "k");
  await db.all.until(db.all.engine(0).shardParts.shard.execute(removeCollatedIdIndexes));
  const named = (name: string) => keyedDocuments(10).map(({ k }) => ({ _id: `${name}${k}`, k }));
  await db.run({ insert: "b", documents: [...named("ann"), ...named("ANN")] });
  await db.all.restart(0);
  await db.all.time.advance(2_000);
  const refused = await db.ask({ insert: "b", documents: named("Ann"), ordered: false });
  assert.equal(refused["n"], 0);
  await db.move("b", 1);
  assert.deepEqual(db.stored(), [0, 20, 0]);
});

test("a TTL index deletes on all shards", async (t) => {
  const db = await BucketShards.divided(t, 30);
  const updates = [{ q: {}, u: { $currentDate: { at: true } }, multi: true }];
  await db.run({ update: "b", updates });
  const indexes = [{ key: { at: 1 }, name: "at", expireAfterSeconds: 2 }];
  await db.run({ createIndexes: "b", indexes });
  await db.all.time.advance(5_000);
  assert.deepEqual(db.stored(), [0, 0, 0]);
});

test("indexing the first array on shard 0 does not change the definition on other shards", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.run({ createIndexes: "b", indexes: [{ key: { k: 1 }, name: "k" }] });
  const layout = { shards: [0, 1, 2], key: hashedKeyPattern(["_id"]) };
  const own = keyedDocuments(30).find((each) => shardOfDocument(layout, encodeObject(each)) === 0);
  const { shard } = db.all.engine(1).shardParts;
  const { written } = shard;
  await db.run({ insert: "b", documents: [{ ...own, k: [1, 2] }] });
  assert.equal(shard.written, written);
});
