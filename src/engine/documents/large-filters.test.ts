import assert from "node:assert/strict";
import { test } from "node:test";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { bson, documentOf, drainCursor } from "../../../test/support/documents-fixture.ts";
import { MeteredClock } from "../../../test/support/metered-clock.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { BsonRegex } from "../../bson/types.ts";
import type { BsonArray } from "../../bson/types.ts";
import { CompiledRegex } from "../../mql/pattern.ts";
import { CallGate } from "../common/call-gate.ts";
import { withCallOrder } from "../library/ordered-database.ts";
import { expectSync } from "./maybe-promise.ts";

const list = <T>(length: number, at: (n: number) => T) => Array.from({ length }, (_, n) => at(n));

async function fixture() {
  const clock = new MeteredClock();
  const database = await documentsDatabase(clock);
  const indexes = [{ a: 1 }, { s: -1 }].map((key) => ({ key: documentOf(key) }));
  await database.documents.createIndexes(database.session.context, "b", indexes);
  await database.insert(
    ...numberedDocuments(10, (id) => ({ a: id, b: id, s: `s${id}`, at: [3 * id, 0] })),
  );
  await database.session.settled();
  return { ...database, clock };
}

function circle(vertices: number) {
  const angles = list(vertices, (n) => (2 * Math.PI * n) / vertices);
  const ring = angles.map((angle) => [13 * Math.cos(angle), 13 * Math.sin(angle)]);
  return { type: "Polygon", coordinates: [[...ring, ring[0]]] };
}

/** Each filter matches five documents. */
const filters = {
  branches: { $or: list(7_000, (n) => ({ a: 2 * n, b: 2 * n })) },
  values: { $or: list(5_000, (n) => ({ s: `s${2 * n}` })) },
  in: { s: { $in: list(35_000, (n) => `s${2 * n}`) } },
  "in a branch": { $or: [{ a: -1 }, { s: { $in: list(35_000, (n) => `s${2 * n}`) } }] },
  patterns: { s: { $in: list(500, (n) => new BsonRegex(`^S${2 * n}$`, "i")) } },
  $regex: { $nor: list(500, (n) => ({ s: { $regex: `^s${2 * n}\\b` } })) },
  $expr: { $or: list(2_000, (n) => ({ $expr: { $eq: ["$a", 2 * n] } })) },
  shape: { at: { $geoWithin: { $geometry: circle(30_000) } } },
};

for (const [name, fields] of Object.entries(filters)) {
  test(`a large filter is compiled and planned in steps: ${name}`, async (t) => {
    const { engine, documents, session, clock } = await fixture();
    t.after(() => engine.close());
    const { context } = session;
    const request = () => ({ bucket: "b", filter: documentOf(fields), pausesIfLarge: true });
    const pipeline = bson([{ $match: fields }]) as BsonArray;
    const calls = [
      async () => documents.count(context, request()),
      async () =>
        (await drainCursor(await documents.aggregate(context, { bucket: "b", pipeline }))).length,
      async () =>
        (await documents.delete(context, { ...request(), isMulti: true })).deletedIds.length,
    ];
    // The calls share the preparation, so one filter is enough to cover all of them.
    for (const call of name === "patterns" || name === "$expr" ? calls : calls.slice(0, 1)) {
      clock.reset();
      assert.equal(await call(), 5);
      // The meter charges much for the 64 patterns of a chunk, and for the ranges of a plan.
      const allowed = ["in", "in a branch", "patterns", "$regex"].includes(name)
        ? 1_200_000
        : 150_000;
      assert.ok(clock.longestStep < allowed, `${clock.longestStep} units`);
    }
  });
}

/** Returns new objects, because a prepared pattern stays prepared. */
const patterns = (from: number, count: number) => ({
  s: { $in: list(count, (n) => new BsonRegex(`^S${2 * (from + n)}$`, "i")) },
});
const pipelines = {
  $lookup: [
    { $limit: 1 },
    { $lookup: { from: "b", pipeline: [{ $match: patterns(0, 500) }], as: "x" } },
    { $unwind: "$x" },
  ],
  $unionWith: [
    { $match: { a: -1 } },
    { $unionWith: { coll: "b", pipeline: [{ $match: patterns(0, 500) }] } },
  ],
  $facet: [{ $facet: { x: [{ $match: patterns(0, 500) }] } }, { $unwind: "$x" }],
  $graphLookup: [
    { $limit: 1 },
    {
      $graphLookup: {
        from: "b",
        startWith: list(10, (n) => n),
        connectFromField: "a",
        connectToField: "a",
        restrictSearchWithMatch: patterns(0, 500),
        as: "x",
      },
    },
    { $unwind: "$x" },
  ],
  "many small filters": list(5, (n) => ({ $match: { $nor: [patterns(100 * n, 100)] } })),
};

for (const [name, stages] of Object.entries(pipelines)) {
  test(`the filters of a pipeline are compiled in steps: ${name}`, async (t) => {
    const { engine, documents, session, clock } = await fixture();
    t.after(() => engine.close());
    const request = { bucket: "b", pipeline: bson(stages) as BsonArray };
    clock.reset();
    const found = await drainCursor(await documents.aggregate(session.context, request));
    assert.equal(found.length, 5);
    assert.ok(clock.longestStep < 1_200_000, `${clock.longestStep} units`);
  });
}

test("explain() compiles a large filter in steps", async (t) => {
  const { engine, documents, session, clock } = await fixture();
  t.after(() => engine.close());
  const request = { bucket: "b", filter: documentOf(patterns(0, 500)), isRun: true };
  clock.reset();
  assert.equal((await documents.explain(session.context, request)).documentsReturned, 5);
  assert.ok(clock.longestStep < 1_200_000, `${clock.longestStep} units`);
});

test("a view answers reads with a large filter, which is compiled in steps", async (t) => {
  const { engine, documents, session, clock } = await fixture();
  t.after(() => engine.close());
  const { context } = session;
  const others = documentOf({ viewOn: "b", pipeline: [{ $match: { a: { $gt: 0 } } }] });
  documents.createBucket(context, "v", { others });
  await session.settled();
  const request = () => ({ bucket: "v", filter: documentOf(patterns(0, 500)) });
  for (const count of [
    async () => (await drainCursor(await documents.find(context, request()))).length,
    async () => documents.count(context, request()),
    async () => (await documents.distinct(context, { ...request(), path: "s" })).length,
    async () => (await documents.explain(context, { ...request(), isRun: true })).documentsReturned,
  ]) {
    clock.reset();
    assert.equal(await count(), 4);
    assert.ok(clock.longestStep < 1_200_000, `${clock.longestStep} units`);
  }
});

test("a large filter finds the same documents in the same order where it cannot pause", async (t) => {
  const { engine, documents, session, find } = await fixture();
  t.after(() => engine.close());
  const { context } = session;
  for (const fields of [filters.values, filters.patterns]) {
    const cursor = context.atomically(() =>
      expectSync(documents.find(context, { bucket: "b", filter: documentOf(fields) })),
    );
    assert.deepEqual(await find(fields), await drainCursor(cursor));
  }
});

test("an invalid branch of a large filter fails although no document reaches it", async (t) => {
  const { engine, find } = await fixture();
  t.after(() => engine.close());
  const valid = list(4_000, (n) => ({ a: n }));
  const crossed = {
    type: "Polygon",
    coordinates: [
      [
        [0, 0],
        [1, 1],
        [1, 0],
        [0, 1],
        [0, 0],
      ],
    ],
  };
  const cases = [
    [{ s: { $regex: "(" } }, /Regular expression is invalid/],
    [{ $expr: { $nothing: 1 } }, /\$nothing/],
    [{ at: { $geoWithin: { $geometry: crossed } } }, /edges cross/],
  ] as const;
  for (const [branch, error] of cases)
    await assert.rejects(find({ $or: [...valid, branch] }), error);
});

test("maxTimeMs ends the preparation of a filter", async (t) => {
  const { engine, documents, session } = await fixture();
  t.after(() => engine.close());
  const request = { bucket: "b", filter: documentOf(filters.patterns), maxTimeMs: 20 };
  await assert.rejects(async () => documents.find(session.context, request), hasMongoCode(50));
});

test("the preparation of a filter counts toward the call's maxTimeMs", async (t) => {
  const { engine, documents, session, clock } = await fixture();
  t.after(() => engine.close());
  const deadlineOf = t.mock.method(documents.shardParts.parts.buckets.locks, "deadlineOf");
  const request = { bucket: "b", filter: documentOf(filters.patterns), maxTimeMs: 1e9 };
  const start = clock.monotonic();
  await documents.delete(session.context, { ...request, isMulti: true, pausesIfLarge: true });
  const deadlines = deadlineOf.mock.calls.flatMap(({ result }) => result ?? []);
  const spread = Math.max(...deadlines) - Math.min(...deadlines);
  assert.ok(deadlines.length > 1 && spread < (clock.monotonic() - start) / 10, `${spread} ms`);
});

test("a write holds the client's gate while its filter is prepared", async (t) => {
  const { engine, documents, session, clock, find } = await fixture();
  t.after(() => engine.close());
  const gate = new CallGate(clock);
  const request = {
    bucket: "b",
    filter: documentOf(filters.patterns),
    isMulti: true,
    pausesIfLarge: gate,
  };
  let isStarted = false;
  const deleted = documents.delete(session.context, request);
  const later = gate.pass(async () => (isStarted = true));
  assert.equal(isStarted, false);
  await Promise.all([deleted, later]);
  assert.equal((await find()).length, 5);
});

test("a read with a large filter does not see the client's next write", async (t) => {
  const { engine } = await fixture();
  t.after(() => engine.close());
  const bucket = withCallOrder(engine).bucket("c");
  const filter = { s: { $in: list(35_000, (n) => `s${n}`) } };
  const nearest = async () =>
    (await bucket.searchVectors("v", [1, 0], { filter })).map(({ document }) => document["s"]);
  await bucket.createIndex({ v: "vector" }, { dimensions: 2 });
  for (const [read, expected] of [
    [nearest, ["s1"]],
    [() => bucket.count(filter), 1],
    [() => bucket.distinct("s", filter), ["s1"]],
    [() => bucket.findOne(filter), { _id: 1, s: "s1", v: [1, 0] }],
  ] as const) {
    await bucket.insert({ _id: 1, s: "s1", v: [1, 0] });
    const [found] = await Promise.all([read(), bucket.deleteOne({ _id: 1 })]);
    assert.deepEqual(found, expected);
  }
});

test("an update pauses while it finds the element for $", async (t) => {
  const { engine, documents, session, clock, insert, find } = await fixture();
  t.after(() => engine.close());
  await insert({ _id: "long", items: list(2_000, (k) => ({ k })) });
  const filter = documentOf({
    items: { $elemMatch: { $or: list(500, (n) => ({ k: 1_998 + n })) } },
  });
  for (const isMulti of [false, true]) {
    const update = documentOf({ $inc: { "items.$.n": 1 } });
    clock.reset();
    await documents.update(session.context, {
      bucket: "b",
      filter,
      update,
      isMulti,
      pausesIfLarge: true,
    });
    assert.ok(clock.longestStep < 600_000, `${clock.longestStep} units`);
  }
  assert.equal((await find({ "items.1998.n": 2, "items.1999.n": null })).length, 1);
});

test("the filters in the definition of a view are compiled in steps when it is read", async (t) => {
  const { engine, documents, session, clock, find, aggregate } = await fixture();
  t.after(() => engine.close());
  const reads = [
    (view: string) => find({}, view),
    (view: string) => find({}, `${view}-outer`),
    (view: string) => aggregate({ $match: { a: -1 } }, { $unionWith: view }),
    (from: string) =>
      aggregate({ $limit: 1 }, { $lookup: { from, pipeline: [], as: "x" } }, { $unwind: "$x" }),
  ];
  const define = (name: string, viewOn: string, pipeline: readonly unknown[]) =>
    documents.createBucket(session.context, name, { others: documentOf({ viewOn, pipeline }) });
  for (const [at, read] of reads.entries()) {
    define(`v${at}`, "b", [{ $match: patterns(0, 500) }]);
    define(`v${at}-outer`, `v${at}`, []);
    await session.settled();
    clock.reset();
    assert.equal((await read(`v${at}`)).length, 5);
    assert.ok(clock.longestStep < 1_200_000, `${at}: ${clock.longestStep} units`);
  }
});

test("a prepared $expr uses the variables and the collation of its query", async (t) => {
  const { engine, documents, session } = await fixture();
  t.after(() => engine.close());
  const others = list(1_000, (n) => ({ $expr: { $eq: ["$s", `S${9 + n}`] } }));
  const filter = documentOf({ $or: [...others, { $expr: { $eq: ["$a", "$$wanted"] } }] });
  const count = async (options: object) =>
    documents.count(session.context, { bucket: "b", filter, ...options });
  const variables = { let: documentOf({ wanted: 1 }) };
  assert.equal(await count(variables), 1);
  assert.equal(
    await count({ ...variables, collation: documentOf({ locale: "en", strength: 2 }) }),
    2,
  );
  await assert.rejects(count({}), /undefined variable: wanted/);
});

test("the branches of an $or are planned in steps, and each one uses the index", async (t) => {
  const { engine, documents, session, clock } = await fixture();
  t.after(() => engine.close());
  const $or = list(1_500, (n) => ({ a: 2 * n, b: 2 * n }));
  const sort = { s: -1 };
  for (const query of [
    { filter: documentOf({ $or }) },
    { filter: documentOf({ $or, b: { $gte: 0 } }), sort: documentOf(sort) },
    { pipeline: bson([{ $match: { $or } }, { $sort: sort }]) as BsonArray },
    { pipeline: bson([{ $match: { b: { $gte: 0 }, $or } }]) as BsonArray },
  ]) {
    clock.reset();
    const result = await documents.explain(session.context, { bucket: "b", ...query, isRun: true });
    assert.deepEqual([result.documentsReturned, result.documentsExamined], [5, 5]);
    assert.ok(clock.longestStep < 100_000, `${clock.longestStep} units`);
  }
});

test("an $or is planned in steps if its prepared plan does not apply", async (t) => {
  const { engine, documents, session, clock, aggregate, find } = await fixture();
  t.after(() => engine.close());
  const { context } = session;
  const $or = list(1_500, (n) => ({ a: 2 * n, b: 2 * n }));
  const joined = [{ $match: { $or } }, { $match: { b: { $gte: 0 } } }];
  const timed = { $or, $expr: { $lt: ["$b", "$$NOW"] } };
  const request = () => ({ bucket: "b", filter: documentOf(timed) });
  documents.createBucket(context, "v", { others: documentOf({ viewOn: "b", pipeline: joined }) });
  await session.settled();
  for (const [at, count] of [
    async () => (await aggregate(...joined)).length,
    async () => (await aggregate({ $set: { c: 1 } }, { $match: { c: 1, $or } })).length,
    async () => (await aggregate({ $match: { a: -1 } }, { $unionWith: "v" })).length,
    async () => (await find(timed)).length,
    async () => documents.count(context, request()),
    async () => (await documents.distinct(context, { ...request(), path: "s" })).length,
  ].entries()) {
    clock.reset();
    assert.equal(await count(), 5);
    clock.monotonic();
    assert.ok(clock.longestStep < 100_000, `${at}: ${clock.longestStep} units`);
  }
});

test("a plan that depends on a variable serves only its own query", async (t) => {
  const { engine, documents, session } = await fixture();
  t.after(() => engine.close());
  const others = list(500, (n) => ({ a: 100 + n, b: n }));
  const filter = documentOf({ $or: [...others, { $expr: { $eq: ["$a", "$$x"] } }] });
  const counts = [1, 2, 50].map(async (x) =>
    documents.count(session.context, { bucket: "b", filter, let: documentOf({ x }) }),
  );
  assert.deepEqual(await Promise.all(counts), [1, 1, 0]);
});

test("the conditions of a prepared $match still move separately", async (t) => {
  const { engine, aggregate } = await fixture();
  t.after(() => engine.close());
  const $or = list(500, (n) => ({ a: 2 * n, s: `s${2 * n}` }));
  assert.equal((await aggregate({ $set: { b: -1 } }, { $match: { $or, b: -1 } })).length, 5);
  assert.equal((await aggregate({ $match: { $or } }, { $match: { b: 2 } })).length, 1);
});

test("branches that use a variable of let are compiled in steps", async (t) => {
  const { engine, documents, session, clock, aggregate } = await fixture();
  t.after(() => engine.close());
  const { context } = session;
  const $match = { $or: list(3_000, (n) => ({ $expr: { $eq: ["$b", { $add: ["$$x", n] }] } })) };
  const request = { bucket: "b", let: documentOf({ x: 5 }) };
  const pipeline = bson([{ $match }]) as BsonArray;
  const $lookup = { from: "b", let: { x: { $add: ["$a", 5] } }, pipeline: [{ $match }], as: "r" };
  for (const count of [
    async () => documents.count(context, { ...request, filter: documentOf($match) }),
    async () =>
      (await drainCursor(await documents.aggregate(context, { ...request, pipeline }))).length,
    async () => (await aggregate({ $limit: 1 }, { $lookup }, { $unwind: "$r" })).length,
  ]) {
    clock.reset();
    assert.equal(await count(), 5);
    assert.ok(clock.longestStep < 150_000, `${clock.longestStep} units`);
  }
});

test("an update of several documents compiles branches with a variable in steps", async (t) => {
  const { engine, documents, session, clock } = await fixture();
  t.after(() => engine.close());
  const $or = list(3_000, (n) => ({ $expr: { $eq: ["$b", { $add: ["$$x", n] }] } }));
  clock.reset();
  const { modified } = await documents.update(session.context, {
    bucket: "b",
    filter: documentOf({ $or }),
    let: documentOf({ x: 5 }),
    update: documentOf({ $inc: { n: 1 } }),
    isMulti: true,
    pausesIfLarge: true,
  });
  assert.equal(modified, 5);
  assert.ok(clock.longestStep < 300_000, `${clock.longestStep} units`);
});

test("a branch whose validity depends on a variable fails although no document reaches it", async (t) => {
  const { engine, documents, session } = await fixture();
  t.after(() => engine.close());
  const percentile = { $percentile: { input: [1], p: "$$p", method: "approximate" } };
  const branches = [...list(1_000, (n) => ({ a: n })), { $expr: { $gt: [percentile, "$$q"] } }];
  const filter = documentOf({ $or: branches });
  const count = async (variables: Record<string, unknown>) =>
    documents.count(session.context, { bucket: "b", filter, let: documentOf(variables) });
  assert.equal(await count({ p: [0.5], q: 1 }), 10);
  await assert.rejects(count({ p: [2], q: 1 }), /must be an array of numbers/);
  await assert.rejects(count({ p: [0.5] }), /undefined variable: q/);
});

test("an invalid large shape is reported without validating it again in one step", async (t) => {
  const { engine, clock, find } = await fixture();
  t.after(() => engine.close());
  const [ring = []] = circle(30_000).coordinates;
  const crossed = ring.with(29_970, ring[29_997]).with(29_997, ring[29_970]);
  const $geometry = { type: "Polygon", coordinates: [crossed] };
  clock.reset();
  await assert.rejects(find({ at: { $geoWithin: { $geometry } } }), /edges cross/);
  // The last step ends here.
  clock.monotonic();
  assert.ok(clock.longestStep < 50_000, `${clock.longestStep} units`);
});

/** Both match the documents with s: "last", in their last branch. */
const compiledOnUse = {
  schema: {
    $jsonSchema: {
      properties: { s: { anyOf: list(400, (n) => ({ pattern: n < 399 ? `^t${n}$` : "^last$" })) } },
    },
  },
  let: {
    $or: [...list(400, (n) => ({ k: n, $expr: { $eq: ["$b", "$$x"] } })), { s: "last" }],
  },
};

for (const [name, fields] of Object.entries(compiledOnUse)) {
  test(`compiling its filter does not divide an update of several documents: ${name}`, async (t) => {
    const { engine, documents, session, insert, find } = await documentsDatabase(
      new TickingClock(undefined, 2),
    );
    t.after(() => engine.close());
    const { context } = session;
    await documents.createIndexes(context, "b", [{ key: documentOf({ b: 1 }), isUnique: true }]);
    // The last document gets the same key as the first.
    await insert(...numberedDocuments(17, (b) => ({ b, next: 100 + (b % 16), s: "last" })));
    const updating = async () =>
      documents.update(context, {
        bucket: "b",
        filter: documentOf(fields),
        let: documentOf({ x: 0 }),
        update: documentOf({ $rename: { next: "b" } }),
        isMulti: true,
        pausesIfLarge: true,
      });
    await assert.rejects(updating, hasMongoCode(11_000));
    assert.deepEqual(await find({ b: 100 }), []);
  });
}

const largeSchemas = {
  values: { properties: { s: { anyOf: list(500, (n) => ({ pattern: `(?i)^S${2 * n}$` })) } } },
  names: {
    properties: { a: { multipleOf: 2 } },
    patternProperties: Object.fromEntries(list(500, (n) => [`^x${n}$`, { type: "null" }])),
  },
};

for (const [name, $jsonSchema] of Object.entries(largeSchemas)) {
  test(`a delete of several documents compiles a large schema in steps: ${name}`, async (t) => {
    const { engine, documents, session, clock } = await fixture();
    t.after(() => engine.close());
    const request = { bucket: "b", filter: documentOf({ $jsonSchema }), pausesIfLarge: true };
    clock.reset();
    const { deletedIds } = await documents.delete(session.context, { ...request, isMulti: true });
    assert.equal(deletedIds.length, 5);
    assert.ok(clock.longestStep < 1_200_000, `${clock.longestStep} units`);
  });
}

test("a delete of several documents builds the matchers for field names before its search", async (t) => {
  const { engine, documents, session } = await fixture();
  t.after(() => engine.close());
  const built = t.mock.method(CompiledRegex.prototype, "prepareSearch").mock;
  const filter = documentOf({ _id: -1, $jsonSchema: largeSchemas.names });
  const request = { bucket: "b", filter, isMulti: true, pausesIfLarge: true };
  await documents.delete(session.context, request);
  assert.equal(built.callCount(), 500);
});
