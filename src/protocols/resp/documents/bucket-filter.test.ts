import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../../bson/extended-json.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { translateBucketFilter } from "./bucket-filter.ts";

/** Returns the numbers of the documents that match a filter. */
function found(filter: string, documents: readonly string[]): readonly number[] {
  const query = translateBucketFilter(parseExtendedDocument(filter, { isQuery: true }));
  const compiled = compileFilter(query, { now: 0 });
  return documents.flatMap((each, at) => {
    return compiled.matches(encodeDocument(parseExtendedDocument(each))) ? [at] : [];
  });
}

const id = "65f0a1b2c3d4e5f601234567";

test("translateBucketFilter() translates the operators that differ from MongoDB", () => {
  const values = ["{}", '{"a": null}', '{"a": true}', '{"a": 5}', '{"a": [5, 7]}', '{"a": {}}'];
  const cases: readonly (readonly [string, readonly number[]])[] = [
    ['{"a": {"$gt": false}}', []],
    ['{"a": {"$eq": true}}', [2]],
    ['{"a": {"$eq": {}}}', [5]],
    ['{"a": {"$ne": 5}}', [0, 1, 2, 5]],
    ['{"a": {"$all": [5]}}', [4]],
    ['{"$not": {"a": 5}}', [0, 1, 2, 5]],
    ['{"$and": []}', [0, 1, 2, 3, 4, 5]],
    ['{"$nor": []}', [0, 1, 2, 3, 4, 5]],
    ['{"$or": []}', []],
    ['{"a": {"$elemMatch": {"$or": [{"$gt": 6}, {"$eq": 1}]}}}', [4]],
    ['{"a": {"$elemMatch": {"$and": [{"$gt": 5}, {"$lt": 7}]}}}', []],
    ['{"a": {"$not": {"$elemMatch": {"$or": [{"$gt": 6}, {"$eq": 1}]}}}}', [0, 1, 2, 3, 5]],
  ];
  for (const [filter, expected] of cases) {
    assert.deepEqual(found(filter, values), expected, filter);
  }
});

test("translateBucketFilter() treats a hexadecimal string as an ObjectId only in _id", () => {
  const documents = [`{"_id": {"$oid": "${id}"}, "a": 1}`, `{"_id": 1, "a": "${id}"}`];
  assert.deepEqual(found(`{"_id": "${id}"}`, documents), [0]);
  assert.deepEqual(found(`{"_id": {"$in": ["${id}"]}}`, documents), [0]);
  assert.deepEqual(found(`{"a": "${id}"}`, documents), [1]);
  const texts = [...documents, `{"_id": "${id}"}`];
  assert.deepEqual(found(`{"_id": "${id}"}`, texts), [0]);
  assert.deepEqual(found(`{"_id": {"$type": "string", "$eq": "${id}"}}`, texts), [2]);
  assert.deepEqual(found(`{"_id": {"$in": ["${id}"], "$type": 2}}`, texts), [2]);
});

test("translateBucketFilter() explains why it rejects a filter", () => {
  const cases: readonly (readonly [string, string])[] = [
    ['{"$foo": 1}', "Unknown operator: $foo"],
    ['{"a": {"$foo": 1}}', "Unknown selector operator: $foo"],
    ['{"a": {}}', "Empty selector operator document for: a"],
    ['{"a": {"$gt": null}}', "$gt operator does not support null values"],
    ['{"a": {"$size": 1.5}}', "$size expects an integer"],
    ['{"a": {"$exists": 1}}', "$exists expects a boolean"],
    ['{"a": {"$options": "i"}}', "$options requires $regex"],
    ['{"a": {"$regex": "a", "$options": "z"}}', "Unsupported $regex option: z"],
  ];
  for (const [filter, message] of cases) {
    assert.throws(() => found(filter, []), { message: `ERR BQL parse error: ${message}` }, filter);
  }
});
