import assert from "node:assert/strict";
import { test } from "node:test";
import { drainCursor, documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import type { DocumentsDatabase } from "../../../test/support/documents-database.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { UNYIELDING_WORK_UNITS_MAX } from "../../mql/pauses.ts";
import { RealClock } from "../../ports/real-clock.ts";

type Fields = Readonly<Record<string, unknown>>;

function createView(
  { documents, session }: DocumentsDatabase,
  name: string,
  { on, stages }: { readonly on: string; readonly stages: readonly Fields[] },
): void {
  const others = documentOf({ viewOn: on, pipeline: stages });
  documents.createBucket(session.context, name, { others });
}

/**
 * The view "large" selects the documents of "b" with a >= 2 and adds a sum. "named" is a view on
 * "large".
 */
async function databaseWithViews(): Promise<DocumentsDatabase> {
  const database = await documentsDatabase();
  await database.insert({ _id: 1, a: 1 }, { _id: 2, a: 2, tags: ["x", "y"] }, { _id: 3, a: 3 });
  const stages = [{ $match: { a: { $gte: 2 } } }, { $set: { sum: { $add: ["$a", 10] } } }];
  createView(database, "large", { on: "b", stages });
  createView(database, "named", { on: "large", stages: [{ $set: { name: "n" } }] });
  return database;
}

test("a view answers reads with its pipeline", async () => {
  const database = await databaseWithViews();
  const { documents, session, find } = database;
  assert.deepEqual(await find({ sum: 13 }, "large"), [{ _id: 3, a: 3, sum: 13 }]);
  assert.deepEqual(await find({ a: 3 }, "named"), [{ _id: 3, a: 3, sum: 13, name: "n" }]);
  const request = { bucket: "large", sort: documentOf({ sum: -1 }), limit: 1 };
  const projection = documentOf({ sum: 1 });
  const found = await drainCursor(
    await documents.find(session.context, { ...request, projection }),
  );
  assert.deepEqual(found, [{ _id: 3, sum: 13 }]);
  const all = { bucket: "large" };
  const some = { ...all, filter: documentOf({ sum: 12 }) };
  assert.deepEqual(
    [await documents.count(session.context, all), await documents.count(session.context, some)],
    [2, 1],
  );
  assert.deepEqual(await documents.distinct(session.context, { ...all, path: "tags" }), ["x", "y"]);
  const { documentsReturned } = await documents.explain(session.context, { ...all, isRun: true });
  assert.equal(documentsReturned, 2);
  await database.engine.close();
});

test("a view is a source for stages of other pipelines", async () => {
  const database = await databaseWithViews();
  const join = { from: "named", localField: "a", foreignField: "_id", as: "same" };
  const names = { names: "$same.name" };
  const joined = await database.aggregate({ $lookup: join }, { $project: names });
  assert.deepEqual(joined, [
    { _id: 1, names: [] },
    { _id: 2, names: ["n"] },
    {
      _id: 3,
      names: ["n"],
    },
  ]);
  const first = { $match: { _id: 1 } };
  assert.equal((await database.aggregate(first, { $unionWith: "large" })).length, 3);
  await database.engine.close();
});

test("a view rejects operations that need stored documents", async () => {
  const database = await databaseWithViews();
  const { documents, session } = database;
  const bucket = "large";
  const inserted = await documents.insert(session.context, {
    bucket,
    documents: [encodeObject({ a: 9 })],
  });
  assert.ok(hasMongoCode(166)(inserted.failed[0]?.error));
  const filter = documentOf({});
  const calls: readonly (() => unknown)[] = [
    () => documents.update(session.context, { bucket, filter, update: filter, isMulti: false }),
    () => documents.delete(session.context, { bucket, filter, isMulti: true }),
    () => documents.findAndModify(session.context, { bucket, filter }),
    () => documents.createIndexes(session.context, bucket, [{ key: documentOf({ a: 1 }) }]),
    () => documents.listIndexes(session.context, bucket),
    () => documents.changeBucket(session.context, bucket, { validator: documentOf({ a: 1 }) }),
    () =>
      documents.renameBucket(session.context, bucket, {
        namespace: "global",
        bucket: "other",
        dropsTarget: false,
      }),
  ];
  for (const call of calls) assert.throws(call, hasMongoCode(166), String(call));
  await assert.rejects(database.aggregate({ $out: bucket }), hasMongoCode(166));
  const collation = documentOf({ locale: "en" });
  assert.throws(() => documents.count(session.context, { bucket, collation }), hasMongoCode(167));
  assert.equal(documents.dropBucket(session.context, bucket), true);
  assert.deepEqual(await database.find({ a: 3 }, "named"), []);
  await database.engine.close();
});

test("a view cannot be created with an unsuitable pipeline", async () => {
  const database = await databaseWithViews();
  const create =
    (name: string, on: string, ...stages: readonly Fields[]) =>
    () => {
      createView(database, name, { on, stages });
    };
  assert.throws(create("v", "b", { $nothing: 1 }), hasMongoCode(40324));
  assert.throws(create("v", "b", { $out: "c" }), hasMongoCode(167));
  assert.throws(create("v", "v"), hasMongoCode(5));
  create("v", "later")();
  assert.throws(create("later", "v"), hasMongoCode(5));
  // Views that a join refers to are not resolved until the join runs.
  create("w", "b", { $lookup: { from: "w", pipeline: [], as: "w" } })();
  await assert.rejects(database.find({}, "w"), hasMongoCode(165));
  await database.engine.close();
});

test("distinct on a view can pause inside of a large value", async (t) => {
  const clock = new RealClock();
  const database = await documentsDatabase(clock);
  t.after(() => database.engine.close());
  await database.insert({ v: { list: Array.from({ length: 40_000 }, (_, at) => at) } });
  createView(database, "all", { on: "b", stages: [] });
  // The reader checks the clock at every point where it can pause.
  const monotonic = clock.monotonic.bind(clock);
  let last = cpuWorkMeter.done;
  let most = 0;
  t.mock.method(clock, "monotonic", () => {
    most = Math.max(most, cpuWorkMeter.done - last);
    last = cpuWorkMeter.done;
    return monotonic();
  });
  const values = await database.documents.distinct(database.session.context, {
    bucket: "all",
    path: "v",
  });
  clock.monotonic();
  assert.equal(values.length, 1);
  assert.ok(most < UNYIELDING_WORK_UNITS_MAX, `${most} units`);
});
