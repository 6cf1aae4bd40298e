import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument, printExtendedJson } from "../../../bson/extended-json.ts";
import { expandFilterToOrBranches, isScalarElementFilter } from "./element-filter.ts";

function parts(filter: string): readonly string[] {
  const parsed = parseExtendedDocument(filter, { isQuery: true });
  return expandFilterToOrBranches(parsed).map((each) => printExtendedJson(each));
}

test("expandFilterToOrBranches() returns one operator document for each way to match", () => {
  assert.deepEqual(parts('{"$or": [{"$eq": 1}, {"$gt": 5}], "$lt": 9}'), [
    '{"$eq":1,"$lt":9}',
    '{"$gt":5,"$lt":9}',
  ]);
  assert.deepEqual(parts('{"$and": [{"$gt": 1}, {"$gt": 5}]}'), [
    '{"$gt":1,"$not":{"$not":{"$gt":5}}}',
  ]);
  assert.deepEqual(parts('{"$nor": [{"$eq": 1}, {"$gt": 5}]}'), ['{"$ne":1,"$not":{"$gt":5}}']);
});

test("expandFilterToOrBranches() rejects a filter that expands to too many alternatives", () => {
  const either = '{"$or": [{"$eq": 1}, {"$eq": 2}, {"$eq": 3}, {"$eq": 4}, {"$eq": 5}]}';
  assert.throws(() => parts(`{"$and": [${Array(4).fill(either).join(",")}]}`), /too complex/);
});

test("isScalarElementFilter() distinguishes operators on elements from filters on their fields", () => {
  const about = (text: string): boolean => {
    return isScalarElementFilter(parseExtendedDocument(text, { isQuery: true }));
  };
  assert.equal(about('{"$or": [{"$eq": 1}]}'), true);
  assert.equal(about('{"$or": [{"a": 1}]}'), false);
  assert.equal(about('{"a": 1}'), false);
  assert.equal(about("{}"), false);
});
