import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { decodeBucket, encodeBucket, indexFieldsOf, withIndex } from "./bucket.ts";
import type { Bucket, Index } from "./bucket.ts";

const index: Index = {
  id: 3,
  name: "a_1_b.c_-1",
  key: documentOf({ a: 1, "b.c": -1 }),
  fields: [
    { path: "a", isDescending: false, isMultikey: false },
    { path: "b.c", isDescending: true, isMultikey: true },
  ],
  isUnique: true,
  isSparse: false,
  partialFilter: documentOf({ a: { $gt: 5 } }),
  expireAfterSeconds: 60,
  collation: documentOf({ locale: "en" }),
  isHidden: true,
  types: [2, 16],
  others: documentOf({ v: 2 }),
  state: "failed",
  error: "no",
  preparesUnique: true,
  hasLongKeys: true,
};

const bucket: Bucket = {
  id: 2,
  namespaceId: 7,
  name: "b",
  uuid: Buffer.alloc(16, 9),
  settings: {
    collation: undefined,
    validator: documentOf({ a: 1 }),
    validationLevel: "moderate",
    validationAction: "warn",
    others: documentOf({ capped: true }),
  },
  indexes: [],
  isRemoved: false,
  hasLongIds: true,
};

test("a bucket definition survives encoding and decoding", () => {
  for (const each of [bucket, { ...bucket, isRemoved: true, indexes: [index] }]) {
    assert.deepEqual(decodeBucket(encodeBucket(each), 7, "b"), each);
  }
});

test("withIndex() adds an index or replaces the index with the same id", () => {
  const one = withIndex(bucket, index);
  assert.deepEqual(one.indexes, [index]);
  const changed = { ...index, isHidden: false };
  assert.deepEqual(withIndex(one, changed).indexes, [changed]);
  assert.equal(withIndex(one, { ...index, id: 4 }).indexes.length, 2);
});

test("special kinds of indexes have no fields", () => {
  for (const key of [{ a: "text" }, { a: 1, b: "2dsphere" }, { "$**": 1 }]) {
    assert.deepEqual(indexFieldsOf(documentOf(key)), []);
  }
  assert.equal(indexFieldsOf(documentOf({ a: "hashed" })).length, 1);
});
