import assert from "node:assert/strict";
import { test } from "node:test";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import type { DocumentsDatabase } from "../../../test/support/documents-database.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";

function namesIn({ documents, session }: DocumentsDatabase): readonly string[] {
  return documents.listBuckets(session.context).map(({ name }) => name);
}

test("$out replaces a collection and keeps its indexes, $merge adds to it", async () => {
  const database = await documentsDatabase();
  const { engine, documents, session, insert, find, aggregate } = database;
  await insert({ _id: 1, a: 1 }, { _id: 2, a: 2 });
  await documents.createIndexes(session.context, "out", [
    { key: documentOf({ a: 1 }), isUnique: true },
  ]);
  await aggregate({ $match: { a: 1 } }, { $out: "out" });
  assert.deepEqual(await find({ a: 1 }, "out"), [{ _id: 1, a: 1 }]);
  await aggregate({ $set: { b: 1 } }, { $merge: { into: "out" } });
  assert.deepEqual(await find({}, "out"), [
    { _id: 1, a: 1, b: 1 },
    { _id: 2, a: 2, b: 1 },
  ]);
  assert.deepEqual(namesIn(database), ["b", "out"]);
  assert.deepEqual(
    documents.listIndexes(session.context, "out").map(({ name }) => name),
    ["a_1"],
  );
  checkDocumentRows(session.view());
  await engine.close();
});

test("$out that fails leaves everything as it was", async () => {
  const database = await documentsDatabase();
  const { engine, documents, session, insert, find, aggregate } = database;
  await insert({ _id: 1, a: 1 }, { _id: 2, a: 1 });
  await documents.createIndexes(session.context, "out", [
    { key: documentOf({ a: 1 }), isUnique: true },
  ]);
  await assert.rejects(aggregate({ $out: "out" }), hasMongoCode(11_000));
  assert.deepEqual(await find({}, "out"), []);
  assert.deepEqual(namesIn(database), ["b", "out"]);
  await engine.close();
});

test("change feeds report $out as a change of its collection", async () => {
  const { engine, documents, session, insert, aggregate } = await documentsDatabase();
  await insert({ _id: 1 });
  await documents.createBucket(session.context, "out");
  const feed = documents.watch(session.context, {});
  await aggregate({ $out: "out" });
  await session.settled();
  const changes = await feed.next(10, 1_000);
  const told = changes.map(({ kind, bucket, to }) => [kind, to?.bucket ?? bucket]);
  assert.deepEqual(told.slice(-2), [
    ["drop", "out"],
    ["rename", "out"],
  ]);
  assert.equal(told[0]?.[0], "insert");
  await engine.close();
});

test("$out completes unfinished indexes in the new collection", async () => {
  const { engine, documents, session, insert, aggregate } = await documentsDatabase(
    new TickingClock(),
  );
  await insert(...numberedDocuments(1_000));
  documents.beginIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  await aggregate({ $limit: 3 }, { $out: "b" });
  assert.equal(documents.listIndexes(session.context, "b")[0]?.state, "ready");
  checkDocumentRows(session.view());
  await engine.close();
});

test("$merge does what whenMatched and whenNotMatched say", async () => {
  const { engine, insert, find, aggregate } = await documentsDatabase();
  await insert({ _id: 1, a: 1 }, { _id: 2, a: 2 });
  const merge = async (options: object): Promise<readonly unknown[]> => {
    await aggregate({ $limit: 1 }, { $project: { old: { $literal: true } } }, { $out: "t" });
    await aggregate({ $merge: { into: "t", ...options } });
    return find({}, "t");
  };
  const second = { _id: 2, a: 2 };
  assert.deepEqual(await merge({}), [{ _id: 1, old: true, a: 1 }, second]);
  assert.deepEqual(await merge({ whenMatched: "replace" }), [{ _id: 1, a: 1 }, second]);
  assert.deepEqual(await merge({ whenMatched: "keepExisting" }), [{ _id: 1, old: true }, second]);
  assert.deepEqual(await merge({ whenNotMatched: "discard" }), [{ _id: 1, old: true, a: 1 }]);
  assert.deepEqual(await merge({ whenMatched: [{ $set: { n: "$$new.a" } }] }), [
    { _id: 1, old: true, n: 1 },
    second,
  ]);
  await assert.rejects(merge({ whenMatched: "fail" }), hasMongoCode(11_000));
  await assert.rejects(merge({ whenNotMatched: "fail" }), hasMongoCode(13_113));
  await assert.rejects(merge({ on: "a" }), hasMongoCode(51_183));
  await engine.close();
});

test("$merge finds documents by a unique index, and keeps their _id", async () => {
  const { engine, documents, session, insert, find, aggregate } = await documentsDatabase();
  await insert({ _id: 1, a: 1, b: 1 });
  await documents.createIndexes(session.context, "t", [
    { key: documentOf({ a: 1 }), isUnique: true },
  ]);
  const merge = { $merge: { into: "t", on: "a" } };
  await aggregate(merge);
  await aggregate({ $project: { _id: 0, a: 1, c: { $literal: 2 } } }, merge);
  assert.deepEqual(await find({}, "t"), [{ _id: 1, a: 1, b: 1, c: 2 }]);
  await assert.rejects(aggregate({ $set: { _id: 5 } }, merge), hasMongoCode(66));
  await engine.close();
});

test("$out and $merge are refused in a synchronous transaction", async () => {
  const { engine } = await documentsDatabase();
  for (const stage of [{ $out: "other" }, { $merge: "other" }]) {
    const done = engine.transact((tx) => tx.bucket("b").aggregate([stage]).toArray());
    await assert.rejects(done, /cannot be used in a transaction/);
  }
  await engine.close();
});
