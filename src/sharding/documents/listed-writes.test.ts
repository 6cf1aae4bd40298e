import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BucketShards,
  errorCodeOf,
  shardKeyValueFor,
  keyedDocuments,
  updateCommand,
} from "../../../test/support/sharded-buckets.ts";
import { mongoErrorCodes } from "../../mql/mql-error.ts";

const multi = { multi: true };

test("a multi-document write follows a document that changes its shard while the write waits", async (t) => {
  const db = await BucketShards.start(t, { isolation: "snapshot" });
  await db.divide("b", "k");
  await db.run({ insert: "b", documents: keyedDocuments(9) });
  const writes = [
    updateCommand({}, { $inc: { n: 1 } }, multi),
    { delete: "b", deletes: [{ q: { n: 1 }, limit: 0 }] },
  ];
  await db.run(updateCommand({ _id: 0 }, { $set: { k: shardKeyValueFor(2) } }));
  for (const [shard, write] of writes.entries()) {
    const transaction = db.transaction(shard);
    await transaction.ask(updateCommand({ _id: 0 }, { $set: { k: shardKeyValueFor(shard) } }));
    const written = db.send(write);
    assert.ok(await db.all.isPending(written));
    await transaction.commit();
    assert.equal((await db.all.until(written))["n"], 9);
  }
  assert.deepEqual(db.stored(), [0, 0, 0]);
});

test("a multi-document write sees the earlier statements of its batch, with any _id", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const ids = ["a", "A", "x".repeat(2_000), { a: [1] }, null, 1.5];
  const upserts = ids.map((_id, k) => ({ q: { _id, k }, u: { $set: { n: 0 } }, upsert: true }));
  const all = { q: {}, u: { $inc: { n: 1 } }, ...multi, collation: { locale: "en", strength: 1 } };
  await db.run({ update: "b", updates: [...upserts, all] });
  assert.deepEqual(
    (await db.find("b")).map(({ n }) => n),
    ids.map(() => 1),
  );
  const invalid = await db.ask(updateCommand({ n: 7 }, { $wrong: { n: 1 } }, multi));
  assert.equal(errorCodeOf(invalid), mongoErrorCodes.FailedToParse);
});

test("$$NOW has one value on all shards of a statement", async (t) => {
  const db = await BucketShards.start(t, { delayMsMax: 20 });
  await db.divide("b", "k");
  await db.run({ insert: "b", documents: keyedDocuments(30) });
  const stamp = { $set: { at: { $toLong: "$$NOW" } } };
  await db.run(updateCommand({}, [stamp], multi));
  const results = [
    await db.find("b"),
    await db.find("b", { projection: stamp.$set }),
    await db.aggregate("b", [stamp]),
  ];
  for (const documents of results) assert.equal(new Set(documents.map(({ at }) => at)).size, 1);
});
