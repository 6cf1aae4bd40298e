import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { expectSync } from "./maybe-promise.ts";

test("stats() and listNamespaces() describe the stored data", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  assert.deepEqual(documents.listNamespaces(session.context), []);
  assert.throws(() => documents.stats(session.context, "b"), hasMongoCode(26));
  await insert(...numberedDocuments(10, () => ({ a: "x" })));
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  const other = engine.openSession();
  other.enterNamespace("a.b");
  documents.createBucket(other.context, "c");
  const { documents: count, bytes, indexes } = expectSync(documents.stats(session.context, "b"));
  assert.deepEqual([count, bytes], [10, 10 * 23]);
  assert.equal(indexes[0]?.name, "a_1");
  assert.ok((indexes[0]?.bytes ?? 0) > 100);
  assert.deepEqual(documents.listNamespaces(other.context), ["a.b", "global"]);
  await engine.close();
});

test("a hidden index is kept up to date, but not used", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await documents.createIndexes(session.context, "b", [
    { key: documentOf({ a: 1 }), isUnique: true },
  ]);
  await insert({ _id: 1, a: 1 });
  const keysExamined = async () => {
    const request = { bucket: "b", filter: documentOf({ a: 1 }), isRun: true };
    return (await documents.explain(session.context, request)).keysExamined;
  };
  assert.equal(await keysExamined(), 1);
  documents.changeIndex(session.context, "b", { index: "a_1", isHidden: true });
  assert.equal(await keysExamined(), 0);
  assert.ok(hasMongoCode(11_000)((await insert({ _id: 2, a: 1 })).failed[0]?.error));
  assert.throws(
    () => documents.changeIndex(session.context, "b", { index: "b_1" }),
    hasMongoCode(27),
  );
  await engine.close();
});
