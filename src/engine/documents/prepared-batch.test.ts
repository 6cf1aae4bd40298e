import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { coastlineRing, manyShapes } from "../../../test/support/large-shapes.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { recordWriterLoads } from "../../../test/support/writer-loads.ts";
import { WriteDraft } from "../../shard/write-draft.ts";
import { CallGate } from "../common/call-gate.ts";
import { PreparedBatch } from "./prepared-batch.ts";

const COUNT = 50;
const intoIndex = { $rename: { spare: "a" }, $inc: { n: 100 } };
const numbers = Array.from({ length: 1_050 }, (_, at) => at);

/** The field `spare` of each document is slow to index once it is renamed to `a`. */
async function fixture(t: TestContext, kind: "shapes" | "entries") {
  const clock = new TickingClock(undefined, 0.25);
  const database = await documentsDatabase(clock);
  const { engine, documents } = database;
  t.after(() => engine.close());
  const bucket = engine.bucket("b", new CallGate(clock));
  await bucket.createIndex({ n: 1 }, { unique: true });
  await bucket.createIndex({ a: kind === "shapes" ? "2dsphere" : 1 });
  if (kind === "entries") await bucket.createIndex({ a: 1, n: 1 });
  const spare = kind === "shapes" ? manyShapes : numbers;
  await database.insert(...numberedDocuments(COUNT, (n) => ({ n, spare })));
  const checkRows = () => checkDocumentRows(documents.shardParts.parts.shard.tip);
  return { ...database, clock, bucket, checkRows };
}

function countDrafts(t: TestContext): () => number {
  const { mock } = t.mock.method(WriteDraft.prototype, "applyTo");
  return () => mock.calls.filter(({ result }) => result).length;
}

test("an update or delete of many shapes is one short operation, and keeps the order of calls", async (t) => {
  const { bucket, checkRows } = await fixture(t, "shapes");
  const loads = recordWriterLoads(t);
  const updated = bucket.updateMany({}, intoIndex);
  assert.equal(await bucket.count({ n: { $gte: 100 } }), COUNT);
  await updated;
  checkRows();
  await bucket.deleteMany({});
  checkRows();
  assert.deepEqual(loads.map(Math.floor), [0, 0]);
});

test("a slow update is prepared even if it changes nothing", async (t) => {
  const { bucket } = await fixture(t, "shapes");
  const loads = recordWriterLoads(t);
  const $unset = Object.fromEntries(Array.from({ length: 3_000 }, (_, at) => [`f${at}`, 1]));
  await bucket.updateMany({}, { $unset });
  assert.deepEqual(loads.map(Math.floor), [0]);
});

test("an update with a slow schema is prepared, and stays atomic", async (t) => {
  const { engine, documents, session, clock } = await fixture(t, "shapes");
  const items = { allOf: Array.from({ length: 40 }, (_, at) => ({ minimum: -at })) };
  const validator = documentOf({
    $jsonSchema: { properties: { a: { items }, n: { maximum: COUNT } } },
  });
  documents.createBucket(session.context, "checked", { validator });
  const bucket = engine.bucket("checked", new CallGate(clock));
  await bucket.insertMany(Array.from({ length: COUNT }, (_, n) => ({ _id: n, n, a: numbers })));
  const loads = recordWriterLoads(t);
  await assert.rejects(bucket.updateMany({}, { $inc: { n: 2 } }), hasMongoCode(121));
  assert.equal(await bucket.count({ n: 0 }), 1);
  await bucket.updateMany({}, { $inc: { n: 1 } });
  assert.deepEqual(loads.map(Math.floor), [0]);
});

test("a quick pipeline with a slow schema is prepared, and stays atomic", async (t) => {
  const { engine, documents, session, clock } = await fixture(t, "shapes");
  const items = { allOf: Array.from({ length: 40 }, (_, at) => ({ minimum: -at })) };
  const validator = documentOf({
    $jsonSchema: { properties: { a: { items }, n: { maximum: COUNT } } },
  });
  documents.createBucket(session.context, "checked", { validator });
  const bucket = engine.bucket("checked", new CallGate(clock));
  await bucket.insertMany(Array.from({ length: COUNT }, (_, n) => ({ _id: n, n, a: numbers })));
  const add = (amount: number) =>
    bucket.updateMany({}, [{ $set: { n: { $add: ["$n", amount] } } }]);
  const loads = recordWriterLoads(t);
  await assert.rejects(add(2), hasMongoCode(121));
  assert.equal(await bucket.count({ n: 0 }), 1);
  await add(1);
  assert.deepEqual(loads.map(Math.floor), [0]);
});

test("an update with a slow schema beside a quick expression stays atomic", async (t) => {
  const { engine, documents, session, clock } = await fixture(t, "shapes");
  const items = { allOf: Array.from({ length: 40 }, (_, at) => ({ minimum: -at })) };
  const validator = documentOf({
    $and: [{ $jsonSchema: { properties: { a: { items } } } }, { $expr: { $lte: ["$n", COUNT] } }],
  });
  documents.createBucket(session.context, "checked", { validator });
  const bucket = engine.bucket("checked", new CallGate(clock));
  await bucket.insertMany(Array.from({ length: COUNT }, (_, n) => ({ _id: n, n, a: numbers })));
  await assert.rejects(bucket.updateMany({}, { $inc: { n: 2 } }), hasMongoCode(121));
  assert.equal(await bucket.count({ n: 0 }), 1);
  assert.equal((await bucket.updateMany({}, { $inc: { n: 1 } })).modified, COUNT);
});

test("an update of several documents pauses in a slow geo condition of the validator", async (t) => {
  const { engine, documents, session, clock } = await fixture(t, "shapes");
  const points = (coordinates: unknown) => ({ type: "MultiPoint", coordinates });
  const $geometry = points(coastlineRing(14_000));
  const validator = documentOf({ a: { $not: { $geoIntersects: { $geometry } } } });
  documents.createBucket(session.context, "checked", { validator });
  const bucket = engine.bucket("checked", new CallGate(clock));
  await bucket.insertMany([{ spare: points(coastlineRing(1_700, 5)) }, { spare: [0, 0] }]);
  const { modified } = await bucket.updateMany({}, { $rename: { spare: "a" } });
  assert.equal(modified, 2);
});

test("a preparation is not repeated if others change all documents, and its keys serve where they can", async (t) => {
  const { bucket, update, checkRows } = await fixture(t, "shapes");
  const { prepare } = PreparedBatch.prototype;
  const writes: Promise<unknown>[] = [];
  function* disturbed(this: PreparedBatch, ...args: Parameters<typeof prepare>) {
    yield* prepare.apply(this, args);
    writes.push(
      update({}, { $inc: { views: 1 } }, true),
      update({ _id: 3 }, { $set: { spare: [1, 1] } }),
    );
  }
  t.mock.method(PreparedBatch.prototype, "prepare", disturbed);
  const loads = recordWriterLoads(t);
  await bucket.updateMany({}, intoIndex);
  await Promise.all(writes);
  assert.deepEqual(loads.map(Math.floor), [0, 0, 0]);
  assert.equal(await bucket.count({ views: 1, a: { $exists: true } }), COUNT);
  checkRows();
});

test("inserts and transactions write shapes in short steps", async (t) => {
  const { engine, documents, bucket, insert } = await fixture(t, "shapes");
  const loads = recordWriterLoads(t);
  await insert(...numberedDocuments(COUNT, (n) => ({ _id: -1 - n, n: -1 - n, a: manyShapes })));
  const own = engine.openSession();
  await own.begin();
  await documents.delete(own.context, {
    bucket: "b",
    filter: documentOf({ n: { $lt: 0 } }),
    isMulti: true,
    pausesIfLarge: true,
  });
  await own.commit(own.transaction ?? assert.fail());
  assert.equal(await bucket.count(), COUNT);
  assert.ok(Math.max(...loads) < 2, loads.join());
});

test("a prepared update that fails at its last document changes nothing", async (t) => {
  const { bucket, checkRows } = await fixture(t, "shapes");
  const faults = [
    [{ spare: "nowhere" }, 16_755],
    [{ spare: [1, 1], n: "text" }, 14],
    [{ n: 100 + COUNT - 2 }, 11_000],
  ] as const;
  for (const [$set, code] of faults) {
    await bucket.updateOne({ _id: COUNT - 1 }, { $set });
    await assert.rejects(bucket.updateMany({}, intoIndex), hasMongoCode(code));
    assert.equal(await bucket.count({ a: { $exists: true } }), 0);
  }
  checkRows();
});

test("a prepared update waits for the lock of a MongoDB transaction, and sees its write", async (t) => {
  const { engine, documents, bucket, checkRows } = await fixture(t, "shapes");
  const { locks } = documents.shardParts.parts.buckets;
  const own = engine.openSession();
  await own.begin();
  const transaction = own.transaction ?? assert.fail();
  locks.isolate(transaction);
  const change = {
    filter: documentOf({ _id: COUNT - 1 }),
    update: documentOf({ $set: { n: 900 } }),
  };
  await documents.update(own.context, { bucket: "b", ...change, isMulti: false });
  t.mock.method(locks, "whenReleased", () => own.commit(transaction), { times: 1 });
  await bucket.updateMany({}, intoIndex);
  assert.equal(await bucket.count({ n: 1_000 }), 1);
  checkRows();
});

test("very many entries are drafted, and again if the matches have changed meanwhile", async (t) => {
  const { bucket, insert, update, remove, checkRows } = await fixture(t, "entries");
  const drafts = countDrafts(t);
  const { buildDraft } = PreparedBatch.prototype;
  const interferences = [
    () => remove({ _id: 7 }),
    () =>
      Promise.all([update({ _id: 8 }, { $set: { spare: [-1] } }), insert({ n: 7, spare: [-1] })]),
  ];
  async function build(this: PreparedBatch, ...args: Parameters<typeof buildDraft>) {
    await buildDraft.apply(this, args);
    await interferences.shift()?.();
  }
  t.mock.method(PreparedBatch.prototype, "buildDraft", build);
  await bucket.updateMany({}, intoIndex);
  assert.deepEqual([drafts(), await bucket.count({ a: -1 })], [1, 2]);
  checkRows();
  await bucket.deleteMany({});
  assert.equal(drafts(), 2);
  checkRows();
});

test("drafted entries are undone if a unique index rejects a later document", async (t) => {
  const { bucket, insert, checkRows } = await fixture(t, "entries");
  const drafts = countDrafts(t);
  await insert({ _id: COUNT, n: 100 + COUNT - 1 });
  await assert.rejects(bucket.updateMany({}, intoIndex), hasMongoCode(11_000));
  assert.deepEqual([drafts(), await bucket.count({ a: 1 })], [1, 0]);
  checkRows();
});
