/** Tests the entries of sparse indexes for empty arrays, which earlier releases wrote differently. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { readDocument } from "../../bson/read.ts";
import { encodeDocument } from "../../bson/write.ts";
import { decodeBucket, encodeBucket } from "./bucket.ts";
import { BucketCatalog } from "./catalog.ts";

test("empty arrays are no duplicates in a sparse index, and only affected indexes are rebuilt", async (t) => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  t.after(() => engine.close());
  const indexes = ["list.n", "plain.n", "tags"].map((path) => {
    return { key: documentOf({ [path]: 1 }), isSparse: true, isUnique: true };
  });
  await documents.createIndexes(session.context, "b", indexes);
  await insert({ _id: 1, list: [], tags: [1] }, { _id: 2, list: [], plain: { n: 1 } });
  assert.equal((await find()).length, 2);
  checkDocumentRows(session.view());

  const [bucket = assert.fail()] = new BucketCatalog().list(session.view());
  const staleIn = (row: Buffer) => {
    return decodeBucket(row, 0, "b").indexes.map((index) => index.hasStaleEntries === true);
  };
  const current = encodeBucket(bucket);
  assert.deepEqual(staleIn(current), [false, false, false]);
  const earlier = readDocument(current);
  for (const index of earlier.get("indexes") as Map<string, never>[]) index.delete("entries");
  assert.deepEqual(staleIn(encodeDocument(earlier)), [true, false, false]);
});

test("a hint of a hidden sparse index is refused instead of matching documents outside it", async (t) => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  t.after(() => engine.close());
  const index = { key: documentOf({ a: 1 }), isSparse: true, isHidden: true };
  await documents.createIndexes(session.context, "b", [index]);
  await insert({ a: 1 }, {});
  const request = { bucket: "b", filter: documentOf({}), isMulti: true, hint: "a_1" };
  await assert.rejects(async () => documents.delete(session.context, request), /hint provided/);
  assert.equal((await find()).length, 2);
});
