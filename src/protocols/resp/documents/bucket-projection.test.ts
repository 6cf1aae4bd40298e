import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument, printExtendedJson } from "../../../bson/extended-json.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { compileBucketProjection } from "./bucket-projection.ts";

function projected(spec: string, filter: string, document: string): string {
  const query = { now: 0, filter: parseExtendedDocument(filter, { isQuery: true }) };
  const projection = compileBucketProjection(parseExtendedDocument(spec), query);
  return printExtendedJson(projection.whole(encodeDocument(parseExtendedDocument(document))));
}

test("compileBucketProjection() projects the matching element for $", () => {
  const document = '{"n": 1, "u": {"g": [70, 87, 90], "h": 2}}';
  const cases: readonly (readonly [spec: string, filter: string, expected: string])[] = [
    ['{"u.g.$": 1}', '{"u.g": {"$gte": 85}}', '{"u":{"g":[87]}}'],
    ['{"u.g.$": 1, "n": 1}', '{"n": 1}', '{"n":1,"u":{"g":[70]}}'],
    ['{"u.g.$": 1}', '{"$or": [{"u.g": 5}, {"n": 1}]}', '{"u":{"g":[]}}'],
    ['{"u.g": {"$slice": -1}}', "{}", '{"n":1,"u":{"g":[90],"h":2}}'],
    ["{}", "{}", '{"n":1,"u":{"g":[70,87,90],"h":2}}'],
  ];
  for (const [spec, filter, expected] of cases) {
    assert.equal(projected(spec, filter, document), expected, `${spec} for ${filter}`);
  }
});

test("compileBucketProjection() rejects invalid specifications", () => {
  const cases: readonly (readonly [spec: string, message: RegExp])[] = [
    ['{"a.$": 1, "b.$": 1}', /Only one positional/],
    ['{"a.$.b": 1}', /must be at the end of the path/],
    ['{"a.$": 0}', /must include/],
    ['{"a.$": 1, "b": {"$slice": 1}}', /cannot be combined with \$slice/],
    ['{"a": {"$slice": 1.5}}', /whole number/],
    ['{"a": {"$slice": [0, 0]}}', /limit above 0/],
    ['{"a": 1, "b": 0}', /exclusion/],
  ];
  for (const [spec, message] of cases) assert.throws(() => projected(spec, "{}", "{}"), message);
});
