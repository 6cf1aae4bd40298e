import assert from "node:assert/strict";
import { test } from "node:test";
import { isCronosError } from "../../base/errors.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";

test("an upsert inserts the filter's fields, once", async () => {
  const { engine, documents, session, find } = await documentsDatabase();
  const request = {
    bucket: "b",
    filter: documentOf({ _id: 5, a: "x" }),
    update: documentOf({ $inc: { n: 1 } }),
    isMulti: false,
    isUpsert: true,
  };
  assert.equal((await documents.update(session.context, request)).upsertedId, 5);
  assert.equal((await documents.update(session.context, request)).upsertedId, undefined);
  assert.deepEqual(await find(), [{ _id: 5, a: "x", n: 2 }]);
  await engine.close();
});

test("concurrent upserts create one document, even after long scans", async () => {
  const { engine, documents, insert, find } = await documentsDatabase(new TickingClock());
  await insert(...numberedDocuments(1_000));
  const change = { filter: documentOf({ a: 1 }), update: documentOf({ $inc: { n: 1 } }) };
  const request = { bucket: "b", ...change, isMulti: false, isUpsert: true };
  const unique = { key: documentOf({ a: 1 }), isUnique: true, isSparse: true };
  await documents.createIndexes(engine.openSession().context, "b", [unique]);
  // Reads all documents.
  const slow = { ...request, hint: documentOf({ $natural: 1 }) };
  const results = await Promise.all(
    [0, 1, 2, 3].map(async () => {
      const own = engine.openSession();
      const result = await documents.update(own.context, slow);
      await own.settled();
      return result;
    }),
  );
  assert.equal(results.filter(({ upsertedId }) => upsertedId !== undefined).length, 1);
  assert.deepEqual(
    (await find({ a: 1 })).map((each) => (each as { n: number }).n),
    [4],
  );
  await engine.close();
});

test("findAndModify() returns the old or new version of the first document in sort order", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  await insert({ _id: 1, a: 1 }, { _id: 2, a: 2 }, { _id: 3, a: 3 });
  const sort = documentOf({ a: -1 });
  const update = documentOf({ $set: { b: 1 } });
  const modify = async (more: object) => {
    const request = { bucket: "b", filter: documentOf({ a: { $lt: 3 } }), sort, ...more };
    return documents.findAndModify(session.context, request);
  };
  assert.deepEqual((await modify({ update })).document, encodeObject({ _id: 2, a: 2 }));
  const projection = documentOf({ b: 1 });
  const after = await modify({ update, returnsNew: true, projection });
  assert.deepEqual(after.document, encodeObject({ _id: 2, b: 1 }));
  assert.deepEqual((await modify({})).document, encodeObject({ _id: 2, a: 2, b: 1 }));
  assert.deepEqual(await find(), [
    { _id: 1, a: 1 },
    { _id: 3, a: 3 },
  ]);
  const none = await modify({ filter: documentOf({ _id: 9 }), update, isUpsert: true });
  assert.deepEqual([none.document, none.matched, none.upsertedId], [undefined, 0, 9]);
  await engine.close();
});

test("transactions change documents together, or conflict", async () => {
  const { engine, documents, session, insert, find, update } = await documentsDatabase();
  await insert({ _id: 1, a: 1 });
  await session.settled();
  const other = engine.openSession();
  const change = { filter: documentOf({ _id: 1 }), update: documentOf({ $inc: { a: 1 } }) };
  await session.begin();
  await update({ _id: 1 }, { $inc: { a: 1 } });
  assert.deepEqual(await find(), [{ _id: 1, a: 2 }]);
  assert.equal(
    await documents.count(other.context, { bucket: "b", filter: documentOf({ a: 2 }) }),
    0,
  );
  await documents.update(other.context, { bucket: "b", ...change, isMulti: false });
  await other.settled();
  const commit = session.commit(session.transaction ?? assert.fail());
  await assert.rejects(commit, (error) => {
    return isCronosError(error, "CONFLICT") && error.message.endsWith("transaction: a document");
  });
  await engine.close();
});

test("an invalid request fails even if there is nothing to change", async () => {
  const { engine, update, remove } = await documentsDatabase();
  await assert.rejects(update({ a: { $nope: 1 } }, { $set: { a: 1 } }), hasMongoCode(2));
  await assert.rejects(update({}, { $nope: { a: 1 } }), hasMongoCode(9));
  assert.deepEqual(await remove({ a: 1 }), []);
  await engine.close();
});

test("a whole document replaces one, never many", async () => {
  const { engine, insert, find, update } = await documentsDatabase();
  const rows = [
    { _id: 1, a: 1 },
    { _id: 2, a: 2 },
  ];
  await insert(...rows);
  for (const document of [{ b: 1 }, {}]) {
    await assert.rejects(update({}, document), (error) => {
      const text = "multi update is not supported for replacement-style update";
      return hasMongoCode(9)(error) && (error as Error).message === text;
    });
  }
  assert.deepEqual(await find(), rows);
  await update({}, { b: 1 }, false);
  assert.deepEqual(await find(), [
    { _id: 1, b: 1 },
    { _id: 2, a: 2 },
  ]);
  await engine.close();
});
