import assert from "node:assert/strict";
import { test } from "node:test";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  keyedDocuments,
} from "../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../test/support/sharded-buckets.ts";
import { changeLogRowKey } from "../../models/documents/rows.ts";

test("a change stream keeps its order and its resume tokens across moves and restarts", async (t) => {
  const db = await BucketShards.start(t);
  const open = (options: PlainDocument) => {
    return db.run({ aggregate: "b", pipeline: [{ $changeStream: options }], cursor: {} }, 1);
  };
  const resumeAfter = ((await open({}))["cursor"] as PlainDocument)["postBatchResumeToken"];
  for (const [round, to] of [1, "_id", 2, "k"].entries()) {
    await db.run({ insert: "b", documents: keyedDocuments(1, 5 * round) }, 2);
    await db.run({ insert: "b", documents: keyedDocuments(4, 5 * round + 1) }, 2);
    await db.move("b", to);
    await db.all.restart(round % 3);
  }
  await db.run({ drop: "b" });
  const events = cursorBatchOf(await open({ resumeAfter }));
  const shown = events.map((each) => each["fullDocument"] ?? each["operationType"]);
  assert.deepEqual(shown, [...keyedDocuments(20), "drop"]);
  assert.deepEqual(db.stored(changeLogRowKey(0)).slice(1), [0, 0]);
});

test("a read sees a change that a change stream has already reported", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.move("b", 1);
  const stream = await db.run({ aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} });
  const release = db.holdSyncs(1);
  void db.send({ insert: "b", documents: keyedDocuments(1) });
  assert.equal(
    cursorBatchOf(await db.run({ getMore: cursorIdOf(stream), collection: "b" })).length,
    1,
  );
  const reads = Promise.all([0, 1, 2].map((process) => db.send({ find: "b" }, process)));
  await db.all.settle();
  release();
  for (const read of await db.all.until(reads))
    assert.deepEqual(cursorBatchOf(read), keyedDocuments(1));
});

test("a prepared transaction's changes reach the stream in the order of its statements", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.move("b", 1);
  await db.run({ create: "other" });
  await db.move("other", 0);
  const stream = await db.run({ aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} });
  const tx = db.transaction(1);
  await tx.ask({ insert: "b", documents: keyedDocuments(3) });
  await tx.ask({ insert: "other", documents: [{}] });
  await tx.ask({ delete: "b", deletes: [{ q: { _id: 1 }, limit: 1 }] });
  await tx.commit();
  const events = cursorBatchOf(await db.run({ getMore: cursorIdOf(stream), collection: "b" }));
  const shown = events.map((each) => each["fullDocument"] ?? each["documentKey"]);
  assert.deepEqual(shown, [...keyedDocuments(3), { _id: 1 }]);
});

for (const key of ["_id", "k"]) {
  test(`the changes of a large insert into a bucket divided by ${key} are sent in short batches`, async (t) => {
    const db = await BucketShards.divided(t, 0, key);
    const stream = await db.run({ aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} });
    const added = [0, 1, 2].map((shard) => {
      return t.mock.method(db.all.engine(shard).documents.shardParts.parts.changes, "addPrepared");
    });
    const documents = keyedDocuments(9_000);
    const insert = ["BUCKET.INSERT", "b", "DOCS", ...documents.map((it) => JSON.stringify(it))];
    await db.all.until(db.all.connect(0).call(insert));
    const more = { getMore: cursorIdOf(stream), collection: "b", batchSize: 10_000 };
    const found: PlainDocument[] = [];
    while (found.length < documents.length) {
      const events = cursorBatchOf(await db.run(more));
      assert.notEqual(events.length, 0);
      found.push(...events.map((each) => each["fullDocument"] as PlainDocument));
    }
    assert.deepEqual(
      found.sort((a, b) => Number(a["_id"]) - Number(b["_id"])),
      documents,
    );
    const [onMeta = [], ...onOthers] = added.map(({ mock }) =>
      mock.calls.map((call) => call.arguments[1].length),
    );
    assert.ok(Math.max(...onMeta) < 2_500, "Shard 0 must collect few changes at a time");
    assert.ok(onOthers.flat().reduce((a, b) => a + b) < 2_000, "The commit must store chunks");
    assert.deepEqual(db.stored(changeLogRowKey(0)).slice(1), [0, 0]);
  });
}
