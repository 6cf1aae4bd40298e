import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../test/support/sharded-buckets.ts";
import { indexEntryPrefix } from "../../models/documents/rows.ts";

test("new buckets go to the chosen shard, except capped ones", async (t) => {
  const db = await BucketShards.start(t);
  for (const insert of "abcd") await db.run({ insert, documents: keyedDocuments(1) }, 1);
  await db.run({ create: "log", capped: true, size: 4_096 });
  await db.run({ insert: "log", documents: keyedDocuments(10) });
  assert.deepEqual(db.stored(), [12, 1, 1]);
});

test("a unique index must begin with the shard key, and is built on all shards", async (t) => {
  const db = await BucketShards.divided(t, 30, "k");
  const create = (key: PlainDocument) => {
    return db.ask({ createIndexes: "b", indexes: [{ key, name: "u", unique: true }] });
  };
  assert.match(String((await create({ n: 1 }))["errmsg"]), /must begin with the shard key/);
  assert.equal((await create({ k: 1 }))["codeName"], "DuplicateKey");
  assert.deepEqual(db.stored(indexEntryPrefix(0)), [0, 0, 0]);
  assert.equal((await create({ k: 1, _id: 1 }))["numIndexesAfter"], 2);
  assert.deepEqual(db.stored(indexEntryPrefix(0)), db.stored());
  await assert.rejects(db.move("b", "n"), /must begin with the shard key/);
});

test("a quota counts the documents of all shards", async (t) => {
  const db = await BucketShards.divided(t, 0);
  const subject = { kind: "namespaces", name: "global" } as const;
  await db.all.until(db.all.engine(0).limits.set(subject, { storageBytes: 50_000 }));
  const documents = keyedDocuments(60).map((each) => ({ ...each, text: "x".repeat(1_000) }));
  await db.run({ insert: "b", documents, ordered: false }, 1);
  await db.all.time.advance(2_000);
  const { codeName } = await db.ask({ insert: "b", documents: keyedDocuments(1, 60) }, 2);
  assert.equal(codeName, "QuotaExceeded");
});

test("serverStatus and the number of open cursors cover all processes", async (t) => {
  const db = await BucketShards.divided(t, 300);
  await db.move("b", 1);
  for (const process of [1, 2]) await db.run({ find: "b", batchSize: 1 }, process);
  await db.find("missing", {}, 1);
  const { opcounters, metrics } = await db.run({ serverStatus: 1 }, 2);
  assert.equal((opcounters as PlainDocument)["query"], 3n);
  assert.deepEqual(metrics, { cursor: { open: { total: 2n } } });
  assert.equal((await db.all.until(db.all.engine(0).stats())).documentCursors, 2);
});
