/** Tests capped buckets through the engine, which all protocols use. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { drainCursor, documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { CronosError } from "../../base/errors.ts";
import { BucketWriter } from "../../models/documents/bucket-writer.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import type { FindRequest } from "./documents-api.ts";

const idsOf = (rows: readonly unknown[]) => rows.map((row) => (row as { _id: unknown })._id);

async function fixture(t: TestContext, limits: object = { size: 1e6, max: 3 }) {
  const clock = new SimulatedClock();
  const database = await documentsDatabase(clock);
  const { engine, documents, session, cursor } = database;
  t.after(() => engine.close());
  documents.createBucket(session.context, "b", { others: documentOf({ capped: true, ...limits }) });
  const ids = async (request: Omit<FindRequest, "bucket"> = {}) => {
    return idsOf(await drainCursor(cursor(request))).join("");
  };
  return { ...database, clock, ids };
}

test("every kind of write removes the oldest document", async (t) => {
  const { engine, documents, session, insert, aggregate, ids } = await fixture(t);
  const bucket = engine.bucket<{ _id: string; n?: number }>("b");
  await insert({ _id: "z" }, { _id: "y" }, { _id: "x" }, { _id: "w" });
  assert.equal(await ids(), "yxw");
  await bucket.updateOne({ _id: "v" }, { $set: { n: 1 } }, { upsert: true });
  await bucket.findOneAndReplace({ _id: "u" }, {}, { upsert: true });
  assert.equal(await ids(), "wvu");
  await aggregate({ $limit: 1 }, { $project: { _id: "t" } }, { $merge: "b" });
  await session.begin();
  await insert({ _id: "s" });
  assert.equal(await ids(), "uts");
  session.rollback(session.transaction ?? assert.fail());
  await session.begin();
  await insert({ _id: "r" });
  await session.commit(session.transaction ?? assert.fail());
  assert.equal(await ids(), "utr");
  const rows = [..."dcba"].map((_id) => ({ _id }));
  await aggregate({ $limit: 1 }, { $set: { rows } }, { $unwind: "$rows" }, ...outOfRows);
  assert.equal(await ids(), "cba");
  assert.deepEqual((await documents.check(session.context, "b")).found.documents, 3);
});

const outOfRows = [{ $replaceWith: "$rows" }, { $out: "b" }];

test("collection scans are in insertion order, and index scans in index order", async (t) => {
  const { insert, update, aggregate, ids } = await fixture(t);
  await insert({ _id: "c", n: 1 }, { _id: "a", n: 1 }, { _id: "b", n: 0 });
  await update({ _id: "c" }, { $set: { text: "longer" } });
  const filter = documentOf({ _id: { $gt: "a" } });
  const cases: readonly (readonly [Omit<FindRequest, "bucket">, string])[] = [
    [{ filter: documentOf({ n: 1 }) }, "ca"],
    [{ sort: documentOf({ $natural: -1 }), skip: 1 }, "ac"],
    [{ filter, hint: documentOf({ $natural: 1 }) }, "cb"],
    [{ filter }, "bc"],
    [{ hint: "_id_" }, "abc"],
    [{ sort: documentOf({ _id: -1 }) }, "cba"],
  ];
  for (const [request, wanted] of cases) assert.equal(await ids(request), wanted);
  assert.deepEqual(idsOf(await aggregate({ $limit: 2 })), ["c", "a"]);
});

test("an evicted document is removed from indexes and reported as a change", async (t) => {
  const { documents, session, insert, ids } = await fixture(t, { size: 1e6, max: 1 });
  await documents.createIndexes(session.context, "b", [
    { key: documentOf({ n: 1 }), isUnique: true },
  ]);
  const feed = documents.watch(session.context, { bucket: "b" });
  const { failed } = await insert({ _id: "b", n: 1 }, { _id: "a", n: 2 }, { _id: "c", n: 1 });
  assert.deepEqual([failed, await ids()], [[], "c"]);
  const changes = (await feed.next(9, 60_000)).map(({ kind, id }) => `${kind} ${String(id)}`);
  assert.deepEqual(changes, ["insert b", "insert a", "delete b", "insert c", "delete a"]);
});

test("a large document can replace another one in a watched bucket", async (t) => {
  const { documents, session, insert, ids } = await fixture(t);
  documents.watch(session.context, { bucket: "b" });
  for (const _id of "ba") await insert({ _id, text: "x".repeat(12_000_000) });
  assert.equal(await ids(), "a");
});

test("the batches of an atomic insert share the limit on evicted documents in changes", async (t) => {
  const { documents, session } = await fixture(t, { size: 1e6, max: 1 });
  const feed = documents.watch(session.context, { bucket: "b" });
  const rows = [..."abcdef"].map((_id) => encodeObject({ _id, text: "x".repeat(600_000) }));
  await session.begin();
  await documents.insert(session.context, { bucket: "b", documents: rows, isAtomic: true });
  await session.commit(session.transaction ?? assert.fail());
  const hasBefore: boolean[] = [];
  while (hasBefore.length < 5) {
    for (const { kind, before } of await feed.next(9, 60_000))
      if (kind === "delete") hasBefore.push(before !== undefined);
  }
  assert.deepEqual(hasBefore, [true, true, false, false, false]);
});

test("evictions with many index entries continue in the background", async (t) => {
  const { documents, session, insert, find, clock } = await fixture(t, { size: 600_000 });
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ tags: 1 }) }]);
  const tags = Array.from({ length: 500 }, (_, n) => n);
  await insert(...Array.from({ length: 100 }, (_, _id) => ({ _id, tags })));
  await insert({ _id: 100, text: "x".repeat(590_000) });
  const left = idsOf(await find());
  assert.ok(left.length > 50 && left.length < 90, `${left.length} documents are left`);
  assert.equal(left.at(-1), 100);

  await clock.advance(2_000);
  await waitForIdle();
  assert.deepEqual(idsOf(await find()), [98, 99, 100]);
  const [index] = (await documents.check(session.context, "b")).indexes;
  assert.deepEqual([index?.keys, index?.missing, index?.extra], [1_001, 0, 0]);
});

test("a background eviction that has failed is repeated", async (t) => {
  const { documents, session, insert, find, clock } = await fixture(t, { size: 600_000 });
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ tags: 1 }) }]);
  const tags = Array.from({ length: 500 }, (_, n) => n);
  await insert(...Array.from({ length: 50 }, (_, _id) => ({ _id, tags })));
  await insert({ _id: 50, text: "x".repeat(590_000) });
  const fail = (): void => {
    throw new CronosError("DISK_FULL", "Disk is full");
  };
  t.mock.method(BucketWriter.prototype, "evictExcess", fail, { times: 1 });
  for (let checks = 0; checks < 2; checks++) {
    await clock.advance(1_000);
    await waitForIdle();
  }
  assert.deepEqual(idsOf(await find()), [48, 49, 50]);
});

test("a limit on the number of documents stays exact with many index entries", async (t) => {
  const { documents, session, ids } = await fixture(t);
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ tags: 1 }) }]);
  const tags = Array.from({ length: 5_000 }, (_, n) => n);
  const rows = Array.from({ length: 10 }, (_, _id) => encodeObject({ _id, tags }));
  await documents.insert(session.context, { bucket: "b", documents: rows, isAtomic: true });
  assert.equal(await ids(), "789");
});
