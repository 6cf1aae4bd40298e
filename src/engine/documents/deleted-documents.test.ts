import assert from "node:assert/strict";
import { test } from "node:test";
import { DeletedRowMeter, MANY_DELETED } from "../../../test/support/deleted-rows.ts";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { documentOf, drainCursor } from "../../../test/support/documents-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { toGenericIndexDefinition } from "../../models/documents/vector/vector-index.ts";
import { TIME_SLICE_MS } from "../../ports/scheduler.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SCAN_TOMBSTONES_MAX, TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import { open } from "../open/open.ts";

const GAP = SCAN_TOMBSTONES_MAX + 10;
const kept = [GAP, GAP + 1].map((n) => ({ _id: n, n }));

for (const sort of [{ _id: 1 }, { _id: -1 }, { n: 1 }, { n: -1 }]) {
  test(`a query sorted by ${JSON.stringify(sort)} stops among deleted rows, and continues`, async (t) => {
    const db = await documentsDatabase();
    t.after(() => db.engine.close());
    await db.engine.bucket("b").createIndex({ n: 1 });
    await db.insert(...Array.from({ length: 2 * GAP + 2 }, (_, n) => ({ _id: n, n })));
    await db.remove({ _id: { $nin: [GAP, GAP + 1] } });
    const { mock } = t.mock.method(TombstoneLimitedScan.prototype, "rows");
    const found = await db.aggregate({ $match: { n: { $gte: 0 } } }, { $sort: sort });
    assert.deepEqual(found, Object.values(sort)[0] === 1 ? kept : kept.toReversed());
    assert.ok(mock.callCount() >= 3);
  });
}

test("a transaction conflicts only with the rows that it read across deleted rows", async (t) => {
  for (const _id of [5, GAP - 1, GAP + 100]) {
    const db = await documentsDatabase();
    t.after(() => db.engine.close());
    await db.insert(...Array.from({ length: GAP + 2 }, (_, n) => ({ _id: n })));
    await db.remove({ _id: { $lt: GAP } });
    await db.session.settled();
    await db.session.begin();
    assert.deepEqual(await db.aggregate({ $sort: { _id: 1 } }, { $limit: 1 }), [{ _id: GAP }]);
    await db.insert({ _id: "own" });
    await db.engine.bucket("b").insertOne({ _id });
    const commit = async () => db.session.commit(db.session.transaction ?? assert.fail());
    await (_id < GAP ? assert.rejects(commit, { code: "CONFLICT" }) : commit());
  }
});

test("every kind of query pauses among many deleted rows", async (t) => {
  const meter = new DeletedRowMeter(t);
  const db = await documentsDatabase(new TickingClock(undefined, TIME_SLICE_MS + 1));
  t.after(() => db.engine.close());
  const bucket = db.engine.bucket("b");
  await bucket.createIndex({ state: 1 });
  await bucket.createIndex({ at: "2dsphere" });
  const { context } = db.session;
  const vectors = { name: "v", field: "at", dimensions: 2, distance: "euclidean" } as const;
  await db.documents.createIndexes(context, "b", [toGenericIndexDefinition(vectors)]);
  // Enough documents remain for $sample to use its table.
  const count = 600;
  const fields = (id: number) => ({ state: id <= MANY_DELETED ? "new" : "old", at: [0, 0] });
  await db.insert(...numberedDocuments(MANY_DELETED + count, fields));
  await db.remove({ _id: { $lt: MANY_DELETED } });
  await db.session.settled();
  const first = (filter: Record<string, unknown>, sort = {}) =>
    drainCursor(db.cursor({ filter: documentOf(filter), sort: documentOf(sort), limit: 1 }));
  const near = { $nearSphere: { $geometry: { type: "Point", coordinates: [0, 0] } } };
  const search = { bucket: "b", field: "at", vector: Float32Array.of(0, 0), count: 3 };
  const queries: Record<string, readonly [() => Promise<readonly unknown[]>, number]> = {
    "a scan": [() => db.find(), count],
    "a range of ids": [() => db.find({ _id: { $gte: 0 } }), count],
    "a reversed range": [() => first({ _id: { $lt: MANY_DELETED } }, { _id: -1 }), 0],
    "an equality": [() => db.find({ state: "new" }), 1],
    "an equality and a condition": [() => db.find({ state: "new", no: null }), 1],
    $nearSphere: [() => first({ at: near }), 1],
    $sample: [() => db.aggregate({ $sample: { size: 2 } }), 2],
  };
  const runAll = async (where: string): Promise<void> => {
    for (const [name, [query, length]] of Object.entries(queries))
      assert.equal((await meter.assertPauses(`${name} ${where}`, query)).length, length, name);
  };
  await runAll("outside of a transaction");
  // Later searches use the vectors in memory.
  await meter.assertPauses("a vector search", () => db.documents.searchVectors(context, search));
  await meter.assertPauses("validate", () => db.documents.check(context, "b"));
  await db.session.begin();
  await db.update({ _id: MANY_DELETED + 1 }, { $set: { own: true } });
  await runAll("after a write of the transaction");
});

test("$sample pauses among rows that were deleted after its table was built", async (t) => {
  const meter = new DeletedRowMeter(t);
  const random = new SeededRandom(1);
  const clock = new TickingClock(undefined, TIME_SLICE_MS + 1);
  const db = await documentsDatabase(clock, undefined, random);
  t.after(() => db.engine.close());
  const sample = () => db.aggregate({ $sample: { size: 1 } });
  await db.insert(...numberedDocuments(MANY_DELETED + 1000));
  await db.session.settled();
  await sample();
  await db.session.begin();
  await db.insert(...numberedDocuments(MANY_DELETED, (id) => ({ _id: -1 - id })));
  await db.remove({ _id: { $lt: 0 } });
  await db.session.commit(db.session.transaction ?? assert.fail());
  await db.session.settled();
  // Draw the first slot, whose range of keys begins with the deleted rows.
  t.mock.method(random, "below", () => 0);
  assert.deepEqual(await meter.assertPauses("$sample", sample), [{ _id: 0 }]);
});

test("an index build pauses among deleted rows, and indexes the documents around them", async (t) => {
  const meter = new DeletedRowMeter(t);
  const db = await documentsDatabase();
  t.after(() => db.engine.close());
  await db.insert(...numberedDocuments(MANY_DELETED + 2000, (n) => ({ n, at: [n, 0] })));
  await db.remove({ _id: { $gte: 10, $lt: MANY_DELETED + 10 } });
  await db.session.settled();
  const { context } = db.session;
  await meter.assertPauses("a build", () => db.engine.bucket("b").createIndex({ n: 1 }));
  assert.equal((await db.find({ n: { $gte: 0 } })).length, 2000);
  const vectors = { name: "v", field: "at", dimensions: 2, distance: "euclidean" } as const;
  await meter.assertPauses("a build of vectors", () =>
    db.documents.createIndexes(context, "b", [toGenericIndexDefinition(vectors)]),
  );
  const search = { bucket: "b", field: "at", vector: Float32Array.of(0, 0), count: 20 };
  assert.equal((await db.documents.searchVectors(context, search)).length, 20);
});

for (const direction of [1, -1] as const) {
  test(`a TTL index with direction ${direction} pauses among deleted rows`, async (t) => {
    const meter = new DeletedRowMeter(t);
    const db = await open(":memory:");
    t.after(() => db.close());
    const bucket = db.bucket("b");
    await bucket.createIndex({ at: direction }, { expireAfterSeconds: 0 });
    const at = (n: number) => new Date(db.clock.now() + (n > MANY_DELETED + 5 ? 1e9 : n - 1e6));
    await bucket.insertMany(
      Array.from({ length: MANY_DELETED + 7 }, (_, n) => ({ _id: n, at: at(n) })),
    );
    await bucket.deleteMany({ _id: { $gte: 3, $lt: MANY_DELETED + 3 } });
    await meter.assertPauses("the expiry", () => db.clock.advance(60_000));
    assert.equal(await bucket.countDocuments(), 1);
  });
}

test("dropping an index or a bucket does not read all of their deleted rows", async (t) => {
  const meter = new DeletedRowMeter(t);
  const db = await documentsDatabase();
  t.after(() => db.engine.close());
  const bucket = db.engine.bucket("b");
  await bucket.createIndex({ n: 1 });
  await bucket.createIndex({ n: -1 });
  await db.insert(...numberedDocuments(MANY_DELETED + 1, (n) => ({ n })));
  await db.remove({ _id: { $lt: MANY_DELETED } });
  await db.session.settled();
  await meter.assertPauses("dropIndex()", () => bucket.dropIndex("n_1"));
  await bucket.dropIndex("n_-1");
  await meter.assertPauses("drop()", () => bucket.drop());
  assert.equal(await bucket.countDocuments(), 0);
});
