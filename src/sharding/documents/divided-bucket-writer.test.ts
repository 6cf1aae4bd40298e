import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  BucketShards,
  keyedDocuments,
  retryableWriteFields,
  shardKeyValueFor,
} from "../../../test/support/sharded-buckets.ts";
import { sleep } from "../../ports/sleep.ts";
import { DividedBucketReader } from "./divided-bucket-reader.ts";

test("an upsert may set the shard key", async (t) => {
  const db = await BucketShards.divided(t, 1, "k");
  for (const { _id, k } of keyedDocuments(9, 1)) {
    await db.run({ update: "b", updates: [{ q: { _id }, u: { $set: { k } }, upsert: true }] }, 1);
    assert.deepEqual(await db.find("b", { filter: { k } }), [{ _id, k }]);
  }
});

test("a retried delete without the key deletes one document, also after a move", async (t) => {
  const db = await BucketShards.divided(t, 20);
  const command = { delete: "b", deletes: [{ q: {}, limit: 1 }], ...retryableWriteFields(1, 1) };
  for (const process of [0, 1, 2]) assert.equal((await db.run(command, process))["n"], 1);
  await db.move("b", "k");
  await db.run(command);
  assert.deepEqual(await db.find("b"), keyedDocuments(19, 1));
});

test("identical upserts without the shard key insert one document", async (t) => {
  const db = await BucketShards.divided(t, 0);
  const updates = [{ q: { k: 1 }, u: { $inc: { n: 1 } }, upsert: true }];
  await db.all.until(Promise.all([0, 1, 2].map((at) => db.send({ update: "b", updates }, at))));
  assert.deepEqual(await db.find("b", { projection: { _id: 0 } }), [{ k: 1, n: 3 }]);
});

test("concurrent sorted writes take documents in sort order across all shards", async (t) => {
  const db = await BucketShards.divided(t, 90);
  const take = { findAndModify: "b", query: {}, sort: { _id: -1 }, remove: true };
  await db.all.until(Promise.all(Array.from({ length: 60 }, (_, at) => db.send(take, at % 3))));
  assert.deepEqual(await db.find("b"), keyedDocuments(30));
});

test("a sorted write skips a document whose sort key another client has changed", async (t) => {
  const db = await BucketShards.divided(t, 9);
  const take = { findAndModify: "b", query: {}, sort: { k: 1, none: 1 } };
  const takes = keyedDocuments(9).map((_, n) =>
    db.send({ ...take, update: { $inc: { k: 10 } } }, n % 3),
  );
  await db.all.until(Promise.all(takes));
  assert.deepEqual(await db.find("b", { filter: { k: { $lt: 10 } } }), []);
});

test("a write that is interrupted while it looks for its document writes nothing", async (t) => {
  const db = await BucketShards.divided(t, 9);
  const { documents } = db.all.engine(0);
  const session = db.all.engine(0).openSession();
  const deleted = documents.delete(session.context, {
    bucket: "b",
    filter: new Map(),
    isMulti: false,
  });
  session.context.interruptions.interrupt();
  await assert.rejects(db.all.until(Promise.resolve(deleted)), /interrupted/);
  assert.deepEqual(await db.find("b"), keyedDocuments(9));
});

test("an update that fails on one shard says whether others have applied it", async (t) => {
  const db = await BucketShards.divided(t, 30);
  const bucket = db.all.engine(0).bucket("b");
  await db.run({ insert: "b", documents: [{ _id: 99, k: 1, sum: "text" }] });
  const increment = (filter = {}) => db.all.until(bucket.updateMany(filter, { $inc: { sum: 1 } }));
  for (const key of ["_id", "k"]) {
    await db.move("b", key);
    await assert.rejects(increment(), /\$inc.*applied only in part/);
    await assert.rejects(increment({ sum: "text" }), /\$inc(?!.*in part)/);
  }
});

const takeFirst = { findAndModify: "b", query: {}, sort: { _id: 1 }, remove: true };

/** Starts sorted writes whose searches take `searchMs`, so that all but one lose and then queue. */
function competeSlowly(t: TestContext, db: BucketShards, searchMs: number) {
  const { find } = DividedBucketReader.prototype;
  const slowFind: typeof find = async function (this: DividedBucketReader, target, request) {
    const cursor = await find.call(this, target, request);
    if (request.sort !== undefined) await sleep(db.all.time, searchMs);
    return cursor;
  };
  t.mock.method(DividedBucketReader.prototype, "find", slowFind);
  return Promise.all(Array.from({ length: 8 }, () => db.send(takeFirst)));
}

test("a sorted write can be interrupted while it waits for its turn", async (t) => {
  const db = await BucketShards.divided(t, 20);
  const others = competeSlowly(t, db, 300);
  await db.all.time.advance(400);
  const engine = db.all.engine(0);
  const { context } = engine.openSession();
  const request = { bucket: "b", filter: new Map(), sort: new Map([["_id", 1]]) };
  const waiting = Promise.resolve(engine.documents.findAndModify(context, request));
  const failed = assert.rejects(waiting, /interrupted/);
  context.interruptions.interrupt();
  await db.all.time.advance(100);
  assert.equal(await db.all.isPending(failed), false);
  await db.all.until(Promise.all([failed, others]));
  assert.deepEqual(await db.find("b"), keyedDocuments(12, 8));
});

test("a sorted write that waits for its turn fails at its deadline", async (t) => {
  const db = await BucketShards.divided(t, 20);
  const others = competeSlowly(t, db, 300);
  await db.all.time.advance(400);
  const since = db.all.time.monotonic();
  const answer = await db.ask({ ...takeFirst, maxTimeMS: 130 });
  assert.equal(answer["codeName"], "MaxTimeMSExpired");
  assert.ok(db.all.time.monotonic() - since <= 135);
  await db.all.until(others);
  assert.deepEqual(await db.find("b"), keyedDocuments(12, 8));
});

test("the time limit of a sorted write covers all its searches", async (t) => {
  const db = await BucketShards.divided(t, 20);
  const others = competeSlowly(t, db, 300);
  await db.all.time.advance(50);
  const answer = await db.ask({ ...takeFirst, maxTimeMS: 500 }, 1);
  assert.equal(answer["codeName"], "MaxTimeMSExpired");
  await db.all.until(others);
  assert.deepEqual(await db.find("b"), keyedDocuments(12, 8));
});

/** Makes each search that sorts by the field "slow" take 100 ms, and starts `compete` meanwhile. */
function overtakeSearches(t: TestContext, db: BucketShards, compete: () => Promise<unknown>) {
  const { find } = DividedBucketReader.prototype;
  const competitors: Promise<unknown>[] = [];
  const overtaken: typeof find = async function (this: DividedBucketReader, target, request) {
    const cursor = await find.call(this, target, request);
    if (request.sort?.has("slow") !== true || competitors.length === 20) return cursor;
    competitors.push(compete());
    await sleep(db.all.time, 100);
    return cursor;
  };
  t.mock.method(DividedBucketReader.prototype, "find", overtaken);
  return competitors;
}

for (const [name, update] of Object.entries({
  takes: { $set: { isTaken: true } },
  "changes the sort key of": { $inc: { k: -1 } },
})) {
  test(`a sorted write ends although a faster writer ${name} each match`, async (t) => {
    const db = await BucketShards.divided(t, 60);
    const take = { findAndModify: "b", query: { isTaken: null }, sort: { k: 1, _id: 1 } };
    const competitors = overtakeSearches(t, db, () => db.send({ ...take, update }, 1));
    const sort = { ...take.sort, slow: 1 };
    const { value } = await db.run({ ...take, sort, update: { $set: { isMine: true } } });
    assert.ok(competitors.length <= 9, `${competitors.length} searches`);
    await db.all.until(Promise.all(competitors));
    assert.deepEqual(Object.keys(value ?? {}), ["_id", "k"]);
    assert.equal((await db.find("b", { filter: { isMine: true } })).length, 1);
  });
}

for (const [name, fields] of Object.entries({
  "sorted write": {},
  "retryable write": retryableWriteFields(1, 1),
})) {
  test(`a starved ${name} takes the first match of all shards`, async (t) => {
    const db = await BucketShards.divided(t, 0, "k");
    // The next match in sort order is always on another shard.
    const documents = Array.from({ length: 60 }, (_, _id) => ({
      _id,
      k: shardKeyValueFor(_id % 3),
    }));
    await db.run({ insert: "b", documents });
    const competitors = overtakeSearches(t, db, () => db.send(takeFirst, 1));
    const command = { ...takeFirst, sort: { _id: 1, slow: 1 }, ...fields };
    const { value } = await db.run(command);
    assert.ok(competitors.length > 5 && competitors.length < 20, `${competitors.length} searches`);
    // Each earlier search has lost one document, and the last competitor had to wait.
    assert.deepEqual(value, documents[competitors.length - 1]);
    await db.all.until(Promise.all(competitors));
    if ("lsid" in fields) assert.deepEqual((await db.run(command))["value"], value);
    const left = await db.find("b", { sort: { _id: 1 } });
    assert.deepEqual(left, documents.slice(competitors.length + 1));
  });
}

test("equal sorted writes with a time limit do not all search at once", async (t) => {
  const db = await BucketShards.divided(t, 20);
  const searches = t.mock.method(DividedBucketReader.prototype, "find").mock;
  const takes = Array.from({ length: 12 }, () => db.send({ ...takeFirst, maxTimeMS: 60_000 }));
  await db.all.until(Promise.all(takes));
  assert.ok(searches.callCount() <= 13, `${searches.callCount()} searches`);
  assert.deepEqual(await db.find("b"), keyedDocuments(8, 12));
});
