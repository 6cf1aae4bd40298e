import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../bson/extended-json.ts";
import { encodeDocument } from "../bson/write.ts";
import { compileSort } from "./compile-sort.ts";
import { makeCollation } from "./make-collation.ts";
import { topLevelValue } from "./mql-document.ts";
import { mongoCodeOf } from "./mql-error.ts";
import { sortDocuments } from "./sort-documents.ts";
import { skipYieldPoints } from "./steps.ts";

/** Sorts the documents and returns their ids. */
function sorted(spec: string, documents: readonly string[], collation?: string): unknown[] {
  const order = compileSort(parseExtendedDocument(spec), {
    now: 0,
    collation:
      collation === undefined ? undefined : makeCollation(parseExtendedDocument(collation)),
  });
  const input = documents.map((text, at) => {
    const document = new Map([["_id", at], ...parseExtendedDocument(text)]);
    // Documents that a pipeline has decoded and changed must sort like encoded documents.
    return at % 2 === 0 ? encodeDocument(document) : document;
  });
  const results = skipYieldPoints(sortDocuments(input, order, {}));
  return Array.from(results, (document) => topLevelValue(document, "_id"));
}

const types = [
  '{"a": {"$maxKey": 1}}',
  '{"a": {"$regularExpression": {"pattern": "x", "options": ""}}}',
  '{"a": {"$timestamp": {"t": 1, "i": 1}}}',
  '{"a": {"$date": "2024-01-01T00:00:00Z"}}',
  '{"a": true}',
  '{"a": false}',
  '{"a": {"$oid": "0123456789abcdef01234567"}}',
  '{"a": {"$binary": {"base64": "AA==", "subType": "00"}}}',
  '{"a": {"x": 1}}',
  '{"a": "x"}',
  '{"a": 1}',
  '{"a": {"$numberDouble": "NaN"}}',
  "{}",
  '{"a": []}',
  '{"a": {"$minKey": 1}}',
];

test("compileSort() uses MongoDB's order of types", () => {
  const all = types.map((_, at) => at);
  assert.deepEqual(sorted('{"a": -1}', types), all);
  assert.deepEqual(sorted('{"a": 1}', types), all.toReversed());
});

test("an array sorts by its smallest element, or by its largest in a descending sort", () => {
  const arrays = ['{"a": [5, 2]}', '{"a": [3, 3]}', '{"a": 4}', '{"a": [[0], 9]}'];
  assert.deepEqual(sorted('{"a": 1}', arrays), [0, 1, 2, 3]);
  assert.deepEqual(sorted('{"a": -1}', arrays), [3, 0, 2, 1]);
});

test("a compound sort key takes its fields from the same array element", () => {
  const elements = [
    '{"a": [{"x": 1, "y": 5}, {"x": 2, "y": 0}]}',
    '{"a": {"x": 1, "y": 3}}',
    '{"a": [7, {"x": 1}]}',
    '{"a": []}',
  ];
  assert.deepEqual(sorted('{"a.x": 1, "a.y": 1}', elements), [2, 3, 1, 0]);
  assert.deepEqual(sorted('{"a.x": -1, "a.y": -1}', elements), [0, 1, 2, 3]);
  assert.deepEqual(sorted('{"a.0.x": -1, "_id": -1}', elements), [0, 3, 2, 1]);
  assert.throws(
    () => sorted('{"a": 1, "b": 1}', ['{"a": [1], "b": [2]}']),
    (error) => mongoCodeOf(error) === 2 && /parallel arrays/.test(String(error)),
  );
});

test("a collation orders the strings, also in arrays and documents", () => {
  const texts = ['{"a": "b"}', '{"a": "B"}', '{"a": ["C", "a"]}', '{"a": {"x": "A"}}', '{"a": 5}'];
  const insensitive = '{"locale": "en", "strength": 2}';
  assert.deepEqual(sorted('{"a": 1}', texts, insensitive), [4, 2, 0, 1, 3]);
  assert.deepEqual(sorted('{"a": 1}', texts), [4, 1, 2, 0, 3]);
});

test("$natural sorts documents in input order", () => {
  assert.deepEqual(sorted('{"$natural": 1}', ["{}", "{}", "{}"]), [0, 1, 2]);
  assert.deepEqual(sorted('{"$natural": -1}', ["{}", "{}", "{}"]), [2, 1, 0]);
});

test("compileSort() refuses what MongoDB refuses", () => {
  const many = Object.fromEntries(Array.from({ length: 33 }, (_, at) => [`a${at}`, 1]));
  const cases: readonly (readonly [spec: string, code: number, text: string])[] = [
    ['{"a": 2}', 15975, "$sort key ordering must be 1 (for ascending) or -1 (for descending)"],
    ['{"a": 0}', 15975, "$sort key ordering must be 1 (for ascending) or -1 (for descending)"],
    ['{"a": "x"}', 15974, 'Illegal key in $sort specification: a: "x"'],
    ['{"a": {"$add": 1}}', 17312, "$meta is the only expression supported by $sort right now"],
    ['{"a": {"$meta": "x"}}', 31138, 'Illegal $meta sort: $meta: "x"'],
    ['{"": 1}', 40352, "FieldPath cannot be constructed with empty string"],
    ['{"a.": 1}', 40353, "FieldPath must not end with a '.'."],
    ['{"$natural": 2}', 2, "$natural sort cannot be set to a value other than -1 or 1."],
    [JSON.stringify(many), 13103, "too many compound keys"],
  ];
  for (const [spec, code, message] of cases) {
    assert.throws(
      () => compileSort(parseExtendedDocument(spec), { now: 0 }),
      (error: Error) => mongoCodeOf(error) === code && error.message === message,
      spec,
    );
  }
});
