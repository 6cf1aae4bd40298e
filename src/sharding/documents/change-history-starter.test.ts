import assert from "node:assert/strict";
import { test } from "node:test";
import {
  cursorBatchOf,
  BucketShards,
  cursorIdOf,
  keyedDocuments,
  retryableWriteFields,
} from "../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../test/support/sharded-buckets.ts";

function stream(startAtOperationTime?: unknown): PlainDocument {
  const $changeStream = startAtOperationTime === undefined ? {} : { startAtOperationTime };
  return { aggregate: "b", pipeline: [{ $changeStream }], cursor: {} };
}

async function eventsOf(db: BucketShards, opened: PlainDocument): Promise<unknown[]> {
  const more = await db.run({ getMore: cursorIdOf(opened), collection: "b", maxTimeMS: 10 });
  return [opened, more].flatMap(cursorBatchOf).map((each) => each["fullDocument"]);
}

test("a stream can start before the first watch, with the changes of all shards", async (t) => {
  const db = await BucketShards.start(t, { delayMsMax: 3 });
  await db.divide("b");
  const insert = (each: PlainDocument) => db.send({ insert: "b", documents: [each] }, 1);
  const times: unknown[] = [];
  for (const each of keyedDocuments(9))
    times.push((await db.all.until(insert(each)))["operationTime"]);
  const opened = db.send(stream(times[2]), 2);
  for (const each of keyedDocuments(9, 9)) await db.all.until(insert(each), 1);
  assert.deepEqual(await eventsOf(db, await db.all.until(opened)), keyedDocuments(16, 2));
});

test("a stream that starts now or at the time of a read includes the writes in progress", async (t) => {
  const db = await BucketShards.divided(t, 1);
  await db.move("b", 1);
  const release = db.holdSyncs(1);
  void db.send({ insert: "b", documents: keyedDocuments(1, 1) });
  await db.all.time.advance(10);
  const read = await db.run({ find: "b" }, 2);
  assert.deepEqual(cursorBatchOf(read), keyedDocuments(1));
  const opened = db.send(stream());
  await db.all.time.advance(10);
  release();
  assert.deepEqual(await eventsOf(db, await db.all.until(opened)), keyedDocuments(1, 1));
  assert.deepEqual(
    await eventsOf(db, await db.run(stream(read["operationTime"]))),
    keyedDocuments(1, 1),
  );
});

test("a read's time is before the changes that were not durable on its shard", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.move("b", 1);
  const release = db.holdSyncs(1);
  const inserted = db.send({ insert: "b", documents: keyedDocuments(1) });
  await db.all.time.advance(10);
  const { operationTime } = await db.run({ find: "b" }, 2);
  release();
  await db.all.until(inserted);
  assert.deepEqual(await eventsOf(db, await db.run(stream(operationTime))), keyedDocuments(1));
});

test("a new stream has the changes of a transaction that is open on all shards", async (t) => {
  const db = await BucketShards.divided(t, 0);
  const inside = { ...retryableWriteFields(1, 1), autocommit: false };
  await db.run({ insert: "b", documents: keyedDocuments(9), ...inside, startTransaction: true });
  const opened = await db.run(stream());
  await db.run({ commitTransaction: 1, ...inside, $db: "admin" });
  await db.all.time.advance(10);
  assert.deepEqual(new Set(await eventsOf(db, opened)), new Set(keyedDocuments(9)));
});

for (const fault of ["kill", "restart"] as const) {
  test(`the history before the first watch is lost with a shard's ${fault}`, async (t) => {
    const db = await BucketShards.divided(t, 0);
    const { operationTime } = await db.run({ insert: "b", documents: keyedDocuments(9) });
    await db.all[fault](1);
    assert.equal((await db.ask(stream(operationTime)))["codeName"], "ChangeStreamHistoryLost");
  });
}
