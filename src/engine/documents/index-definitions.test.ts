import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";

const index = { key: documentOf({ a: 1 }) };

test("a unique index rejects new duplicates, and cannot be built over existing ones", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert({ _id: 1, a: "x" }, { _id: 2, a: "y" });
  await documents.createIndexes(session.context, "b", [{ ...index, isUnique: true }]);
  const { failed } = await insert({ _id: 3, a: "x" });
  assert.match(failed[0]?.error.message ?? "", /index: a_1 dup key: \{ a: "x" \}/);
  assert.equal((await insert({ _id: 3 })).inserted, 1);
  assert.equal((await insert({ _id: 4, a: null })).inserted, 0);
  const unique = [{ key: documentOf({ b: 1 }), isUnique: true }];
  assert.throws(() => documents.createIndexes(session.context, "b", unique), hasMongoCode(11_000));
  assert.deepEqual(
    documents.listIndexes(session.context, "b").map(({ name }) => name),
    ["a_1"],
  );
  assert.equal(documents.dropIndexes(session.context, "b", "a_1"), 2);
  await engine.close();
});

test("createIndexes() also waits for an index that another request is building", async () => {
  const { engine, documents, session, insert } = await documentsDatabase(new TickingClock());
  await insert(...numberedDocuments(1_000));
  documents.beginIndexes(session.context, "b", [index]);
  const { before, after } = await documents.createIndexes(engine.openSession().context, "b", [
    index,
  ]);
  assert.deepEqual([before, after], [2, 2]);
  assert.equal(documents.listIndexes(session.context, "b")[0]?.state, "ready");
  await engine.close();
});

test("createIndexes() retries a failed index", async () => {
  const { engine, documents, session, insert, remove } = await documentsDatabase();
  await insert({ _id: 1, a: 1 }, { _id: 2, a: 1 });
  const unique = { ...index, isUnique: true };
  documents.beginIndexes(session.context, "b", [unique]);
  assert.equal(documents.listIndexes(session.context, "b")[0]?.state, "failed");
  assert.throws(
    () => documents.createIndexes(session.context, "b", [unique]),
    hasMongoCode(11_000),
  );
  await remove({ _id: 2 });
  await documents.createIndexes(session.context, "b", [unique]);
  assert.equal(documents.listIndexes(session.context, "b")[0]?.state, "ready");
  assert.equal((await insert({ _id: 2, a: 1 })).inserted, 0);
  await engine.close();
});

test("dropIndexes() finds indexes by name and by key, and refuses the index on _id", async () => {
  const { engine, documents, session } = await documentsDatabase();
  const keys = [{ a: 1 }, { b: 1 }, { c: -1 }].map(documentOf);
  await documents.createIndexes(
    session.context,
    "b",
    keys.map((key) => ({ key })),
  );
  const drop = (which: string | typeof index.key) =>
    documents.dropIndexes(session.context, "b", which);
  assert.equal(drop("a_1"), 4);
  assert.equal(drop(documentOf({ c: -1 })), 3);
  assert.throws(() => drop("a_1"), hasMongoCode(27));
  assert.throws(() => drop("_id_"), hasMongoCode(72));
  assert.equal(drop("*"), 2);
  assert.deepEqual(documents.listIndexes(session.context, "b"), []);
  await engine.close();
});

test("a large bucket cannot be indexed in a transaction", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert(...numberedDocuments(501));
  await session.begin();
  assert.throws(() => documents.createIndexes(session.context, "b", [index]), hasMongoCode(263));
  await documents.createIndexes(session.context, "new", [index]);
  await session.commit(session.transaction ?? assert.fail());
  assert.equal(documents.listIndexes(session.context, "new")[0]?.state, "ready");
  await engine.close();
});

test("createIndexes() drops all its indexes on a failure or a timeout", async (t) => {
  const { engine, documents, session, insert, log } = await documentsDatabase();
  t.after(() => engine.close());
  await insert(...Array.from({ length: 600 }, (_, a) => ({ a, b: a % 599 })));
  const indexes = [{ key: documentOf({ a: 1 }) }, { key: documentOf({ b: 1 }), isUnique: true }];
  await assert.rejects(
    async () => documents.createIndexes(session.context, "b", indexes),
    hasMongoCode(11_000),
  );
  assert.deepEqual(documents.listIndexes(session.context, "b"), []);
  const request = { bucket: "b", indexes: indexes.slice(0, 1), maxTimeMs: 1 };
  const late = documents.createIndexesWithin(session.context, request);
  await session.settled();
  log.hold();
  await assert.rejects(async () => late, hasMongoCode(50));
  log.release();
  assert.deepEqual(documents.listIndexes(session.context, "b"), []);
});

const square = (x: number) => {
  const ring = [
    [x, 0],
    [x + 1, 0],
    [x + 1, 1],
    [x, 1],
    [x, 0],
  ];
  return { type: "Polygon", coordinates: [ring] };
};
const numbersFrom = (first: number, length = 100) => Array.from({ length }, (_, at) => first + at);

test("a slow index of a small bucket is built in slices, and is ready when the call returns", async () => {
  const cases = [
    { kind: 1, rows: numberedDocuments(150, (id) => ({ a: numbersFrom(100 * id) })) },
    { kind: 1, rows: [{ a: numbersFrom(0, 15_000) }] },
    { kind: "2dsphere", rows: numberedDocuments(20, (id) => ({ a: square(id) })) },
  ];
  for (const { kind, rows } of cases) {
    for (const method of ["createIndexes", "beginIndexes"] as const) {
      const { engine, documents, session, insert } = await documentsDatabase();
      const { context } = session;
      await insert(...rows);
      const created = documents[method](context, "b", [{ key: documentOf({ a: kind }) }]);
      assert.equal(documents.listIndexes(context, "b")[0]?.state, "building");
      await created;
      assert.equal(documents.listIndexes(context, "b")[0]?.state, "ready");
      const { indexes } = await documents.check(context, "b");
      assert.deepEqual(
        indexes.map(({ missing, extra }) => missing + extra),
        [0],
      );
      await engine.close();
    }
  }
});

test("a slow build on a small bucket fails like a quick one, and stays whole in a transaction", async () => {
  const { engine, documents, session, insert, remove } = await documentsDatabase();
  const { context } = session;
  const states = () => documents.listIndexes(context, "b").map(({ state }) => state);
  await insert(...numberedDocuments(150, (id) => ({ a: numbersFrom(100 * id) })), {
    _id: 400,
    a: 7,
  });
  const unique = [{ key: documentOf({ b: 1 }) }, { ...index, isUnique: true }];
  await assert.rejects(
    async () => documents.createIndexes(context, "b", unique),
    /dup key: \{ a: 7 \}/,
  );
  assert.deepEqual(states(), []);
  await documents.beginIndexes(context, "b", unique);
  assert.deepEqual(states(), ["ready", "failed"]);
  await remove({ _id: 400 });
  context.atomically(() => void documents.createIndexes(context, "b", unique));
  assert.deepEqual(states(), ["ready", "ready"]);
  await engine.close();
});
