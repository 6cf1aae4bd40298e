import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { MeteredClock } from "../../../test/support/metered-clock.ts";
import { until } from "../../../test/support/until.ts";
import { BsonDate, BsonRegex } from "../../bson/types.ts";
import { withCallOrder } from "../library/ordered-database.ts";

/** Compiling all patterns takes more than 4,000,000 units. */
const STEP_WORK_MAX = 1_200_000;
const TIME_LIMIT_EXCEEDED = 50;
const DUPLICATE_KEY = 11_000;

/** It matches "s0" to "s499". */
const partialFilter = () =>
  documentOf({ s: { $in: Array.from({ length: 500 }, (_, n) => new BsonRegex(`^S${n}$`, "i")) } });
const uniqueIndex = () => ({
  key: documentOf({ a: 1 }),
  isUnique: true,
  partialFilter: partialFilter(),
});

async function fixture(t: TestContext) {
  const clock = new MeteredClock();
  const database = await documentsDatabase(clock);
  const { engine, documents, session } = database;
  t.after(() => engine.close());
  const { context } = session;
  const inSteps = async <T>(run: () => T | Promise<T>): Promise<T> => {
    clock.reset();
    const result = await run();
    // The last step ends here.
    clock.monotonic();
    assert.ok(clock.longestStep < STEP_WORK_MAX, `${clock.longestStep} units`);
    return result;
  };
  const countEntries = async (): Promise<number | undefined> => {
    await session.settled();
    const [index] = (await documents.check(context, "b")).indexes;
    assert.deepEqual([index?.missing ?? 0, index?.extra ?? 0], [0, 0]);
    return index?.keys;
  };
  const change = (filter: object, update: object, isMulti = false) => ({
    bucket: "b",
    filter: documentOf({ ...filter }),
    update: documentOf({ ...update }),
    isMulti,
    pausesIfLarge: true,
  });
  return { ...database, clock, context, inSteps, countEntries, change };
}

/** Returns a bucket with two entries, whose index is decoded but not compiled, as after a restart. */
async function coldFixture(t: TestContext) {
  const database = await fixture(t);
  const { documents, context, session } = database;
  await documents.createIndexes(context, "warm", [uniqueIndex()]);
  const rows = ["s498", "s499", "other"].map((s, n) => encodeObject({ _id: n, a: n, s }));
  await documents.insert(context, { bucket: "warm", documents: rows });
  // The catalog caches definitions by name.
  documents.renameBucket(context, "warm", {
    namespace: context.namespaceName,
    bucket: "b",
    dropsTarget: false,
  });
  await session.settled();
  return database;
}

type Fixture = Awaited<ReturnType<typeof fixture>>;

for (const count of [0, 3, 600]) {
  test(`an index with a large partial filter is checked and built in steps: ${count} documents`, async (t) => {
    const { documents, context, insert, inSteps, countEntries } = await fixture(t);
    await insert(...numberedDocuments(count, (n) => ({ a: n, s: `s${499 - n}` })));
    await inSteps(() => documents.createIndexes(context, "b", [uniqueIndex()]));
    assert.equal(await countEntries(), Math.min(count, 500));
  });
}

test("a transaction builds an index with a large partial filter in steps", async (t) => {
  const { documents, session, insert, inSteps, countEntries } = await fixture(t);
  await insert({ a: 1, s: "s499" }, { a: 1, s: "other" });
  session.begin();
  await inSteps(() => documents.createIndexes(session.context, "b", [uniqueIndex()]));
  await session.commit(session.transaction ?? assert.fail());
  assert.equal(await countEntries(), 1);
});

test("a large partial filter with an invalid pattern is refused", async (t) => {
  const { documents, context } = await fixture(t);
  const filter = documentOf({ $or: [partialFilter(), { s: { $in: [new BsonRegex("(", "")] } }] });
  await assert.rejects(
    async () =>
      documents.createIndexes(context, "b", [{ ...uniqueIndex(), partialFilter: filter }]),
    /Regular expression is invalid/,
  );
});

test("the library's next call does not overtake createIndex() while its filter is prepared", async (t) => {
  const { engine } = await fixture(t);
  const bucket = withCallOrder(engine).bucket("c");
  const partialFilterExpression = {
    s: { $in: Array.from({ length: 500 }, (_, n) => new RegExp(`^S${n}$`, "i")) },
  };
  const [, indexes] = await Promise.all([
    bucket.createIndex({ a: 1 }, { partialFilterExpression }),
    bucket.listIndexes(),
  ]);
  assert.ok(indexes.some(({ name }) => name === "a_1"));
});

const toLast = { $set: { s: "s499" } };
const calls: Readonly<Record<string, readonly [entries: number, (database: Fixture) => unknown]>> =
  {
    find: [2, ({ find }) => find({ a: 1 })],
    validate: [2, ({ countEntries }) => countEntries()],
    insert: [3, ({ insert }) => insert({ a: 8, s: "s499" }, { a: 8, s: "other" })],
    "insert of an array": [
      6,
      async ({ insert }) => [
        await insert({ a: [7, 8], s: "s499" }),
        await insert({ a: [5, 6], s: "s499" }),
      ],
    ],
    update: [
      3,
      ({ documents, session, change }) =>
        documents.update(session.context, change({ _id: 2 }, toLast)),
    ],
    upsert: [
      3,
      ({ documents, session, change }) =>
        documents.update(session.context, { ...change({ _id: 9 }, toLast), isUpsert: true }),
    ],
    updateMany: [
      3,
      ({ documents, session, change }) =>
        documents.update(session.context, change({}, toLast, true)),
    ],
    delete: [1, ({ remove }) => remove({ _id: 1 })],
    deleteMany: [
      0,
      ({ documents, session }) =>
        documents.delete(session.context, {
          bucket: "b",
          filter: documentOf({}),
          isMulti: true,
          pausesIfLarge: true,
        }),
    ],
  };

for (const [name, [entries, call]] of Object.entries(calls)) {
  test(`the first call compiles a stored partial filter in steps: ${name}`, async (t) => {
    for (const isInTransaction of [false, true]) {
      const database = await coldFixture(t);
      if (isInTransaction) database.session.begin();
      await database.inSteps(() => call(database));
      if (isInTransaction)
        await database.session.commit(database.session.transaction ?? assert.fail());
      assert.equal(await database.countEntries(), entries);
    }
  });
}

for (const stage of [{ $merge: "b" }, { $out: "b" }]) {
  test(`${Object.keys(stage).join()} compiles a stored partial filter in steps`, async (t) => {
    const { aggregate, inSteps, countEntries } = await coldFixture(t);
    await inSteps(() => aggregate(toLast, stage));
    assert.equal(await countEntries(), 3);
  });
}

test("an update of several documents that compiles a partial filter stays atomic", async (t) => {
  const { documents, context, change, find } = await coldFixture(t);
  const request = change({}, { $set: { a: 7 } }, true);
  await assert.rejects(async () => documents.update(context, request), hasMongoCode(DUPLICATE_KEY));
  assert.deepEqual(await find({ a: 7 }), []);
});

test("a write that has paused for a partial filter sees that its index was dropped", async (t) => {
  const { documents, context, change, insert, countEntries } = await coldFixture(t);
  const inserting = insert({ a: 0, s: "s499" });
  const updating = documents.update(context, change({ _id: 1 }, { $set: { a: 0 } }));
  documents.dropIndexes(context, "b", "a_1");
  assert.deepEqual([(await inserting).inserted, (await updating).modified], [1, 1]);
  assert.equal(await countEntries(), undefined);
});

test("a write that has paused keeps its compiled partial filter if another index is created", async (t) => {
  const { documents, context, insert, inSteps } = await coldFixture(t);
  const { inserted } = await inSteps(async () => {
    const inserting = insert({ a: 8, s: "s499" });
    for (let n = 0; n < 8; n++)
      await documents.createIndexes(context, "b", [{ key: documentOf({ [`z${n}`]: 1 }) }]);
    return inserting;
  });
  assert.equal(inserted, 1);
});

test("expiry compiles a stored partial filter in steps", async (t) => {
  const { documents, context, session, clock, find, inSteps } = await fixture(t);
  const index = {
    key: documentOf({ at: 1 }),
    expireAfterSeconds: 10,
    partialFilter: partialFilter(),
  };
  await documents.createIndexes(context, "warm", [index]);
  const rows = ["s499", "other"].map((s) => encodeObject({ s, at: new BsonDate(clock.now()) }));
  await documents.insert(context, { bucket: "warm", documents: rows });
  documents.renameBucket(context, "warm", {
    namespace: context.namespaceName,
    bucket: "b",
    dropsTarget: false,
  });
  await session.settled();
  await inSteps(async () => {
    await clock.advance(12_000);
    await until(async () => (await find()).length === 1);
  });
  assert.equal((await find({ s: "other" })).length, 1);
});

test("an atomic write gives up instead of compiling a partial filter, if its caller can use slices", async (t) => {
  const { documents, context, change, inSteps, countEntries } = await coldFixture(t);
  const request = { ...change({}, toLast, true), slowDocumentBytes: 1_000 };
  const update = async () => context.atomically(() => documents.update(context, request));
  await inSteps(() => assert.rejects(update, hasMongoCode(TIME_LIMIT_EXCEEDED)));
  assert.equal(await countEntries(), 2);
  assert.equal((await update()).modified, 2);
});

test("a transaction pauses while it evaluates a compiled partial filter on many documents", async (t) => {
  const { documents, session, change, insert } = await fixture(t);
  await documents.createIndexes(session.context, "b", [uniqueIndex()]);
  await insert(...numberedDocuments(40, (a) => ({ a, s: "other" })));
  session.begin();
  const updating = documents.update(session.context, change({}, { $set: { b: 1 } }, true));
  assert.ok(updating instanceof Promise);
  assert.equal((await updating).modified, 40);
  await session.commit(session.transaction ?? assert.fail());
});

test("writers that compete for the first match all get one while a partial filter is compiled", async (t) => {
  const { engine, documents, session, insert, change } = await fixture(t);
  await insert(...numberedDocuments(30, (a) => ({ a, s: "s0", isFree: true })));
  // These documents have reached only the first pattern.
  await documents.createIndexes(session.context, "b", [uniqueIndex()]);
  await session.settled();
  const request = change({ isFree: true }, { $set: { isFree: false, s: "s499" } });
  const claims = Array.from({ length: 30 }, async () =>
    documents.findAndModify(engine.openSession().context, request),
  );
  assert.equal((await Promise.all(claims)).filter(({ matched }) => matched === 1).length, 30);
});

for (const name of ["insert", "upsert", "$merge", "transaction"] as const) {
  test(`an eviction from a capped bucket finds its partial filter compiled: ${name}`, async (t) => {
    const database = await fixture(t);
    const { documents, context, session, change, insert, find } = database;
    const others = documentOf({ capped: true, size: 100_000, max: 2 });
    documents.createBucket(context, "warm", { others });
    await documents.createIndexes(context, "warm", [uniqueIndex()]);
    const rows = ["s499", "other"].map((s, n) => encodeObject({ _id: n, a: n, s }));
    await documents.insert(context, { bucket: "warm", documents: rows });
    const target = { namespace: context.namespaceName, bucket: "b", dropsTarget: false };
    documents.renameBucket(context, "warm", target);
    await session.settled();
    // The new document reaches only the first pattern, and the evicted one the last.
    const added = { _id: 9, a: 9, s: "s0" };
    const upsert = { ...change({ _id: 9 }, { $set: added }), isUpsert: true };
    const writes = {
      insert: () => insert(added),
      upsert: async () => documents.update(context, upsert),
      $merge: () => database.aggregate({ $limit: 1 }, { $set: added }, { $merge: "b" }),
      transaction: async () => {
        session.begin();
        await insert(added);
        await session.commit(session.transaction ?? assert.fail());
      },
    };
    await database.inSteps<unknown>(writes[name]);
    assert.equal(await database.countEntries(), 1);
    assert.deepEqual([(await find()).length, await find({ _id: 0 })], [2, []]);
  });
}
