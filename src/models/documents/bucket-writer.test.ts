import assert from "node:assert/strict";
import { test } from "node:test";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { mongoCodeOf } from "../../mql/mql-error.ts";
import { BucketWriter, readDocumentByIdKey, documentIdKey, withIdFirst } from "./bucket-writer.ts";
import type { WrittenDocument } from "./bucket-writer.ts";
import { withIndex } from "./bucket.ts";
import { BucketCatalog } from "./catalog.ts";
import { newIndexFromDefinition } from "./define-index.ts";

async function fixture() {
  const { shard } = await openTestShard({ memtableBytesMax: 64 * 1024 * 1024 });
  const catalog = new BucketCatalog();
  const place = { namespaceId: 0, name: "b", uuid: Buffer.alloc(16) };
  shard.run((tx) => {
    const bucket = catalog.create(tx, place);
    const index = newIndexFromDefinition(bucket, { key: documentOf({ a: 1 }), isUnique: true });
    assert.ok(index);
    catalog.save(tx, withIndex(bucket, { ...index, state: "ready", id: catalog.allocateId(tx) }));
  });
  const written: WrittenDocument[] = [];
  const write = (work: (writer: BucketWriter) => void): void => {
    shard.run((tx) => {
      const bucket = catalog.find(tx, 0, "b") ?? assert.fail();
      const onWritten = (each: WrittenDocument) => written.push(each);
      const writer = new BucketWriter({ tx, catalog, bucket, fullName: "global.b", onWritten });
      work(writer);
      writer.finish();
    });
  };
  return { shard, catalog, write, written };
}

test("a writer maintains index entries, statistics and the planner's multikey flags", async () => {
  const { shard, catalog, write, written } = await fixture();
  const one = { _id: 1, a: 1 };
  const two = { _id: 2, a: 2 };
  const long = { _id: "x".repeat(2_000) };
  write((writer) => [one, two, long].forEach((each) => writer.insert(encodeObject(each))));
  write((writer) => {
    writer.replace(encodeObject(one), encodeObject({ _id: 1, a: [5, 6] }));
    writer.replace(encodeObject(two), encodeObject({ _id: 2, a: "y".repeat(2_000) }));
    writer.delete(encodeObject(long));
  });
  checkDocumentRows(shard.tip);
  const bucket = catalog.find(shard.tip, 0, "b") ?? assert.fail();
  const [index] = bucket.indexes;
  assert.deepEqual([bucket.hasLongIds, index?.hasLongKeys], [true, true]);
  const kinds = written.map(({ kind }) => kind);
  assert.deepEqual(kinds, ["insert", "insert", "insert", "replace", "replace", "delete"]);
  const stored = encodeObject({ _id: 1, a: [5, 6] });
  assert.deepEqual(
    readDocumentByIdKey(shard.tip, bucket.id, documentIdKey(encodeObject(one))),
    stored,
  );
  await shard.close();
});

test("a writer rejects duplicate keys and reports their values", async () => {
  const { shard, write } = await fixture();
  write((writer) => writer.insert(encodeObject({ _id: 1, a: [1, 2] })));
  const insert = (fields: object) => () =>
    write((writer) => writer.insert(encodeObject({ ...fields })));
  assert.throws(insert({ _id: 1 }), /index: _id_ dup key: \{ _id: 1 \}/);
  assert.throws(insert({ _id: 2, a: [7, 2] }), /index: a_1 dup key: \{ a: 2 \}/);
  assert.throws(insert({ _id: 2, a: "x".repeat(17 * 1024 * 1024) }), /too large/);
  const change = (writer: BucketWriter) => {
    writer.replace(encodeObject({ _id: 1, a: [1, 2] }), encodeObject({ _id: 1, a: [2, 3] }));
  };
  write(change);
  checkDocumentRows(shard.tip);
  await shard.close();
});

test("withIdFirst() puts the _id first and rejects invalid ids", () => {
  const newId = () => 9;
  assert.deepEqual(withIdFirst(encodeObject({ a: 1 }), newId), encodeObject({ _id: 9, a: 1 }));
  const moved = withIdFirst(encodeObject({ a: 1, _id: 2, b: 3 }), newId);
  assert.deepEqual(moved, encodeObject({ _id: 2, a: 1, b: 3 }));
  const isBad = (code: number) => (error: unknown) => mongoCodeOf(error) === code;
  assert.throws(() => withIdFirst(encodeObject({ _id: [1] }), newId), isBad(53));
  assert.throws(() => withIdFirst(encodeObject({ _id: { $a: 1 } }), newId), isBad(52));
});
