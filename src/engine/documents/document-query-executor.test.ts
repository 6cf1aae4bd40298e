import assert from "node:assert/strict";
import { test } from "node:test";
import { drainCursor, bson, documentOf } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import type { BsonDocument } from "../../bson/types.ts";

test("documents come in the order of the sort, the hint, or $natural", async () => {
  const { engine, documents, session, insert, cursor } = await documentsDatabase();
  await insert(...numberedDocuments(5, (id) => ({ a: (id * 3) % 5 })));
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  const ids = async (request: Readonly<Record<string, unknown>>): Promise<string> => {
    const given = Object.entries(request).map(([name, value]) => [name, bson(value)]);
    const found = await drainCursor(cursor(Object.fromEntries(given)));
    return found.map((each) => (each as { _id: number })._id).join("");
  };
  assert.equal(await ids({ sort: { a: 1 } }), "02413");
  assert.equal(await ids({ sort: { a: -1 }, skip: 1, limit: 2 }), "14");
  assert.equal(await ids({ sort: { $natural: -1 } }), "43210");
  assert.equal(await ids({ hint: { $natural: -1 }, limit: 2 }), "43");
  assert.equal(await ids({ hint: "a_1" }), "02413");
  assert.equal(await ids({ hint: { a: 1 }, filter: { _id: { $gt: 1 } } }), "243");
  assert.equal(await ids({ hint: "_id_", sort: { a: 1 } }), "02413");
  await assert.rejects(ids({ hint: "nope" }), hasMongoCode(2));
  await engine.close();
});

test("strings are compared with the collation of the request or of the bucket", async () => {
  const { engine, documents, session, insert, cursor } = await documentsDatabase();
  const collation: BsonDocument = documentOf({ locale: "en", strength: 2 });
  documents.createBucket(session.context, "b", { collation });
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  await insert({ _id: 1, a: "X" }, { _id: 2, a: "x" }, { _id: 3, a: "é" });
  const count = async (a: string, more: object = {}): Promise<number> => {
    return (await drainCursor(cursor({ filter: documentOf({ a }), ...more }))).length;
  };
  assert.equal(await count("x"), 2);
  assert.equal(await count("e"), 0);
  assert.equal(await count("x", { collation: documentOf({ locale: "simple" }) }), 1);
  assert.equal(await count("e", { collation: documentOf({ locale: "en", strength: 1 }) }), 1);
  await engine.close();
});
