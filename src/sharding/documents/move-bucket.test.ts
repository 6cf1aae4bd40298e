import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { BsonDate } from "../../bson/types.ts";
import { indexEntryPrefix } from "../../models/documents/rows.ts";
import { sleep } from "../../ports/sleep.ts";

test("no request fails and no write is lost while a bucket moves", async (t) => {
  const db = await BucketShards.start(t, { delayMsMax: 2 });
  await db.run({ insert: "b", documents: keyedDocuments(1_200) });
  await db.run({ createIndexes: "b", indexes: [{ key: { n: 1 }, name: "n" }] });
  const updates = [{ q: { _id: { $lt: 9 } }, u: { $inc: { n: 1 } }, multi: true }];
  const state = { isOver: false, n: 0 };
  const writers = [0, 1, 2].map(async (process) => {
    for (; !state.isOver; state.n++) {
      assert.equal((await db.send({ update: "b", updates }, process))["n"], 9);
      await sleep(db.all.time, 5);
    }
  });
  for (const to of [1, "_id", "k", 2]) await db.move("b", to);
  state.isOver = true;
  await db.all.until(Promise.all(writers));
  assert.equal((await db.find("b", { filter: { n: state.n } })).length, 9);
  assert.deepEqual(
    [db.stored(), db.stored(indexEntryPrefix(0))],
    [
      [0, 0, 1_200],
      [0, 0, 1_200],
    ],
  );
});

test("documents expire on the shards to which they have moved", async (t) => {
  const db = await BucketShards.start(t);
  const at = new BsonDate(db.all.time.now());
  await db.run({ insert: "b", documents: Array.from({ length: 30 }, (_, _id) => ({ _id, at })) });
  const indexes = [{ key: { at: 1 }, name: "at", expireAfterSeconds: 20 }];
  await db.run({ createIndexes: "b", indexes });
  for (const to of [1, "_id"]) await db.move("b", to);
  assert.equal((await db.find("b", { filter: {} })).length, 30);
  await db.all.time.advance(22_000);
  assert.deepEqual(db.stored(), [0, 0, 0]);
});
