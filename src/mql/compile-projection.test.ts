import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument, printExtendedJson } from "../bson/extended-json.ts";
import { encodeDocument } from "../bson/write.ts";
import { compileProjection } from "./compile-projection.ts";
import { compileFilter } from "./filter/compile-filter.ts";
import { mongoCodeOf } from "./mql-error.ts";
import { TextIndex } from "./filter/text/text-index.ts";

const searchIndexes = { text: new TextIndex({ weights: [["t", 1]] }) };

interface Projected {
  readonly document: string;
  readonly filter?: string;
}

function project(spec: string, { document, filter = "{}" }: Projected): unknown {
  const context = { now: 0, searchIndexes, random: () => 0.5 };
  const compiled = compileFilter(parseExtendedDocument(filter), context);
  const projection = compileProjection(parseExtendedDocument(spec), {
    ...context,
    filter: compiled,
  });
  const bytes = encodeDocument(parseExtendedDocument(document));
  return printExtendedJson(projection?.apply(bytes) ?? bytes).replaceAll(/\s/g, "");
}

const flat = '{"_id": 1, "a": 2, "b": 3, "c": 4}';
const nested = '{"_id": 1, "a": ["s", {}, {"b": 1, "c": 2}, [5, {"b": 3}]], "d": {"e": 1, "f": 2}}';
const list =
  '{"_id": 1, "x": {"y": [1, 2, 3, 4]}, "k": [{"v": 1}, {"v": 2, "w": 5}, {"v": 2}], "z": 0}';

const cases: readonly (readonly [
  spec: string,
  document: string,
  result: string,
  filter?: string,
])[] = [
  ["{}", flat, '{"_id":1,"a":2,"b":3,"c":4}'],
  ['{"c": 1, "a": true}', flat, '{"_id":1,"a":2,"c":4}'],
  ['{"a": 1, "_id": 0}', flat, '{"a":2}'],
  ['{"a": 0}', flat, '{"_id":1,"b":3,"c":4}'],
  ['{"a": 0, "_id": 1}', flat, '{"_id":1,"b":3,"c":4}'],
  ['{"_id": 1}', flat, '{"_id":1}'],
  ['{"_id": 0}', flat, '{"a":2,"b":3,"c":4}'],
  ['{"a": "$b", "n": {"$literal": 7}}', flat, '{"_id":1,"a":3,"n":7}'],
  ['{"a": "text"}', flat, '{"_id":1,"a":"text"}'],
  ['{"a.b": 1}', nested, '{"_id":1,"a":[{},{"b":1},[{"b":3}]]}'],
  ['{"a": {"b": 1}, "d": {"f": 1}}', nested, '{"_id":1,"a":[{},{"b":1},[{"b":3}]],"d":{"f":2}}'],
  ['{"a": 0, "d.e": 0}', nested, '{"_id":1,"d":{"f":2}}'],
  ['{"a.b": 1}', flat, '{"_id":1}'],
  ['{"x.y": {"$slice": 2}, "k": 0}', list, '{"_id":1,"x":{"y":[1,2]},"z":0}'],
  ['{"x.y": {"$slice": -1}, "k": 0}', list, '{"_id":1,"x":{"y":[4]},"z":0}'],
  ['{"x.y": {"$slice": [1, 2]}, "z": 1}', list, '{"_id":1,"x":{"y":[2,3]},"z":0}'],
  ['{"x.y": {"$slice": [-3, 1]}, "_id": 1}', list, '{"_id":1,"x":{"y":[2]}}'],
  ['{"z": {"$slice": 1}, "k": 0, "x": 0}', list, '{"_id":1,"z":0}'],
  ['{"s": {"$slice": ["$x.y", 1, 2]}}', list, '{"_id":1,"s":[2,3]}'],
  ['{"k": {"$elemMatch": {"v": 2}}}', list, '{"_id":1,"k":[{"v":2,"w":5}]}'],
  ['{"k": {"$elemMatch": {"v": 2}}, "z": 1}', list, '{"_id":1,"z":0,"k":[{"v":2,"w":5}]}'],
  ['{"k": {"$elemMatch": {"v": 9}}, "x": 0}', list, '{"_id":1,"z":0}'],
  ['{"k.$": 1}', list, '{"_id":1,"k":[{"v":2,"w":5}]}', '{"k.v": 2}'],
  [
    '{"k.$": 1, "z": 1}',
    list,
    '{"_id":1,"k":[{"v":2}],"z":0}',
    '{"k": {"$elemMatch": {"v": 2, "w": null}}}',
  ],
  ['{"x.y.$": 1}', list, '{"_id":1,"x":{"y":[3]}}', '{"x.y": {"$gt": 2}}'],
  [
    '{"s": {"$meta": "textScore"}}',
    '{"_id":1,"t":"cat"}',
    '{"_id":1,"t":"cat","s":1.1}',
    '{"$text": {"$search": "cat"}}',
  ],
  ['{"s": {"$meta": "randVal"}, "_id": 1}', flat, '{"_id":1,"s":0.5}'],
];

test("compileProjection() returns the same fields as MongoDB, in the same order", () => {
  for (const [spec, document, result, filter] of cases) {
    const given = filter === undefined ? { document } : { document, filter };
    assert.equal(project(spec, given), result, spec);
  }
});

test("compileProjection() rejects operators whose required context is missing", () => {
  const needed: readonly (readonly [spec: string, code: number])[] = [
    ['{"a": {"$meta": "x"}}', 17308],
    ['{"a": {"$meta": "textScore"}}', 40218],
    ['{"x.y.$": 1}', 51246],
    ['{"x": {"$slice": "x"}}', 28667],
    ['{"x": {"$slice": [1]}}', 28667],
    ['{"x": {"$slice": [1, 0]}}', 28724],
  ];
  for (const [spec, code] of needed) {
    assert.throws(
      () => project(spec, { document: list }),
      (error) => mongoCodeOf(error) === code,
    );
  }
});

test("a $slice that is invalid in both find and expression syntax reports both reasons", () => {
  assert.throws(() => project('{"a": {"$slice": []}}', { document: list }), {
    message:
      "Invalid $slice syntax. The given syntax { $slice: [] } did not match the find() syntax " +
      "because :: Location31272: $slice array argument should be of form [skip, limit] :: " +
      "The given syntax did not match the expression $slice syntax. :: caused by :: " +
      "Expression $slice takes at least 2 arguments, and at most 3, but 0 were passed in.",
  });
});
