import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { encodeDocument } from "../../bson/write.ts";
import { compileFilter } from "./compile-filter.ts";
import type { Filter } from "./filter.ts";
import { TextIndex } from "./text/text-index.ts";

const searchIndexes = { text: new TextIndex({ weights: [["t", 1]] }) };

function compile(filter: string): Filter {
  return compileFilter(parseExtendedDocument(filter), { now: 0, searchIndexes });
}

const document = encodeDocument(parseExtendedDocument('{"p": [[3, 4], [0, 2]], "t": "cat dog"}'));

test("a filter provides the distance for $near and the score for $text", () => {
  assert.equal(compile('{"p": {"$near": [0, 0]}}').distance?.(document), 2);
  const nested = '{"t": "x", "$and": [{"$and": [{"p": {"$near": [3, 3]}}]}]}';
  assert.equal(compile(nested).distance?.(document), 1);
  assert.equal(compile('{"$text": {"$search": "cat"}}').textScore?.(document), 0.75);
  const plain = compile('{"p": {"$geoWithin": {"$center": [[0, 0], 1]}}}');
  assert.equal(plain.distance, undefined);
  assert.equal(plain.textScore, undefined);
});

test("a filter may have only one ranking condition", () => {
  const refused: readonly (readonly [filter: string, text: RegExp])[] = [
    ['{"$or": [{"p": {"$near": [0, 0]}}, {"t": 1}]}', /geo \$near must be top-level expr/],
    ['{"p": {"$near": [0, 0]}, "q": {"$near": [0, 0]}}', /Too many geoNear expressions/],
    [
      '{"$text": {"$search": "a"}, "$or": [{"$text": {"$search": "b"}}]}',
      /Too many text expressions/,
    ],
  ];
  for (const [filter, text] of refused) assert.throws(() => compile(filter), text);
});
