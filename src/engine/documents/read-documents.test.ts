import assert from "node:assert/strict";
import { test } from "node:test";
import { drainCursor, documentOf } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";

test("find() returns all documents if an index is dropped before it begins", async () => {
  const { engine, documents, session, insert, cursor: cursorOf } = await documentsDatabase();
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  await insert(...numberedDocuments(20, () => ({ a: 1 })));
  await session.settled();
  void insert({ _id: 20, a: 1 });
  const cursor = cursorOf({ filter: documentOf({ a: 1 }) });
  const reading = cursor.next(5, 1_000_000);
  documents.dropIndexes(engine.openSession().context, "b", "a_1");
  assert.equal((await reading).length + (await drainCursor(cursor)).length, 21);
  await engine.close();
});

test("count() and distinct() follow filter, skip and limit", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert(...numberedDocuments(10, (id) => ({ a: [id % 3, "x"], n: id })));
  const filter = documentOf({ n: { $gte: 2 } });
  const count = (more: object) => documents.count(session.context, { bucket: "b", ...more });
  assert.equal(await count({}), 10);
  assert.equal(await count({ filter }), 8);
  assert.equal(await count({ filter, skip: 3, limit: 4 }), 4);
  assert.equal(await count({ skip: 20 }), 0);
  const distinct = await documents.distinct(session.context, { bucket: "b", path: "a", filter });
  assert.deepEqual(distinct, [2, "x", 0, 1]);
  await engine.close();
});

test("distinct() refuses more values than a document could have", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  const text = "x".repeat(1_000_000);
  for (let id = 0; id < 17; id++) await insert({ _id: id, a: `${id}${text}` });
  const distinct = async () => documents.distinct(session.context, { bucket: "b", path: "a" });
  await assert.rejects(distinct, hasMongoCode(17_217));
  await engine.close();
});
