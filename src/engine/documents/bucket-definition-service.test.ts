import assert from "node:assert/strict";
import { test } from "node:test";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";

test("createBucket() can be repeated only with the same options", async () => {
  const { engine, documents, session } = await documentsDatabase();
  const validator = documentOf({ a: { $gt: 0 } });
  documents.createBucket(session.context, "b", { validator });
  documents.createBucket(session.context, "b", { validator });
  assert.throws(() => documents.createBucket(session.context, "b"), hasMongoCode(48));
  for (const refused of [{ $x: 1 }, { a: { $near: [1, 1] } }]) {
    const create = () =>
      documents.createBucket(session.context, "c", { validator: documentOf(refused) });
    assert.throws(create);
  }
  assert.throws(() => documents.createBucket(session.context, ""), hasMongoCode(73));
  assert.deepEqual(
    documents.listBuckets(session.context).map(({ name }) => name),
    ["b"],
  );
  assert.deepEqual(documents.findBucket(session.context, "b")?.options.validator, validator);
  await engine.close();
});

test("validators apply according to their level and action", async () => {
  const { engine, documents, session, insert, update } = await documentsDatabase();
  await insert({ _id: 1, a: -1 }, { _id: 2, a: 1 });
  documents.changeBucket(session.context, "b", { validator: documentOf({ a: { $gt: 0 } }) });
  const raise = async (id: number) => update({ _id: id }, { $set: { a: -5 } });
  assert.ok(hasMongoCode(121)((await insert({ a: 0 })).failed[0]?.error));
  await assert.rejects(raise(1), {
    message: "Document failed validation: a is -5: comparison failed for { a: { $gt: 0 } }",
  });
  documents.changeBucket(session.context, "b", { validationLevel: "moderate" });
  assert.equal((await raise(1)).modified, 1);
  await assert.rejects(raise(2), hasMongoCode(121));
  documents.changeBucket(session.context, "b", { validationAction: "warn" });
  assert.equal((await raise(2)).modified, 1);
  await engine.close();
});

test("renameBucket() keeps documents and indexes, also across namespaces", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  await insert({ _id: 1, a: 1 });
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  documents.createBucket(session.context, "c");
  const to = { namespace: "global", bucket: "c", dropsTarget: false };
  assert.throws(() => documents.renameBucket(session.context, "b", to), hasMongoCode(48));
  assert.throws(() => documents.renameBucket(session.context, "x", to), hasMongoCode(26));
  documents.renameBucket(session.context, "b", { ...to, dropsTarget: true });
  assert.deepEqual(await find({ a: 1 }, "c"), [{ _id: 1, a: 1 }]);
  documents.renameBucket(session.context, "c", { ...to, namespace: "shop" });
  assert.deepEqual(documents.listBuckets(session.context), []);
  session.useNamespace("shop");
  assert.deepEqual(await find({ a: 1 }, "c"), [{ _id: 1, a: 1 }]);
  await session.settled();
  checkDocumentRows(session.view());
  await engine.close();
});

test("a removed bucket rejects requests until it is purged", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  await insert({ _id: 1 });
  assert.throws(() => documents.purgeBucket(session.context, "b"), hasMongoCode(20));
  documents.removeBucket(session.context, "b");
  await assert.rejects(find(), hasMongoCode(26));
  await assert.rejects(insert({ _id: 2 }), hasMongoCode(26));
  assert.equal(documents.findBucket(session.context, "b")?.isRemoved, true);
  documents.purgeBucket(session.context, "b");
  await session.settled();
  checkDocumentRows(session.view());
  assert.equal((await insert({ _id: 2 })).inserted, 1);
  documents.dropAll(session.context);
  assert.equal(documents.dropBucket(session.context, "b"), false);
  await engine.close();
});
