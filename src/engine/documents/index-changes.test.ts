import assert from "node:assert/strict";
import { test } from "node:test";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";

const prepared = { key: documentOf({ a: 1 }), name: "a", preparesUnique: true };

test("a prepareUnique index keeps existing duplicates and rejects new ones", async () => {
  const { engine, documents, session, insert, update } = await documentsDatabase();
  await insert(...numberedDocuments(2, () => ({ a: 1 })));
  await documents.createIndexes(session.context, "b", [prepared]);
  assert.equal((await insert({ a: 1 })).failed.length, 1);
  assert.equal((await update({ a: 1 }, { $set: { b: 1 } })).modified, 2);
  await engine.close();
});

test("an index keeps rejecting duplicates while it is scanned for existing ones", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert(...numberedDocuments(10, (a) => ({ a })));
  await documents.createIndexes(session.context, "b", [prepared]);
  const converted = documents.changeIndex(session.context, "b", { index: "a", isUnique: true });
  const undo = { index: "a", preparesUnique: false };
  assert.throws(
    () => documents.changeIndex(engine.openSession().context, "b", undo),
    hasMongoCode(117),
  );
  await converted;
  assert.equal(documents.listIndexes(session.context, "b")[0]?.isUnique, true);
  await engine.close();
});
