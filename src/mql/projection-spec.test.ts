import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../bson/extended-json.ts";
import { mongoCodeOf } from "./mql-error.ts";
import { parseProjection } from "./projection-spec.ts";

const types: Readonly<Record<string, string>> = {
  '{"a": 1, "_id": 0}': "inclusion",
  '{"a": 0, "_id": 1}': "exclusion",
  '{"_id": 1}': "inclusion",
  '{"_id": 0}': "exclusion",
  '{"a": {"$slice": 1}}': "exclusion",
  '{"a": {"$slice": 1}, "_id": 1}': "inclusion",
  '{"a": {"$elemMatch": {}}, "_id": 0}': "inclusion",
  '{"a": {"$elemMatch": {}}, "b": {"$slice": 1}}': "exclusion",
  '{"a": {"$meta": "textScore"}}': "exclusion",
  '{"a": "$b"}': "inclusion",
};

test("parseProjection() distinguishes inclusion from exclusion", () => {
  for (const [spec, type] of Object.entries(types)) {
    assert.equal(parseProjection(parseExtendedDocument(spec)).type, type, spec);
  }
});

const refused: readonly (readonly [spec: string, code: number, text: RegExp])[] = [
  ['{"a": 1, "b": 0}', 31254, /^Cannot do exclusion on field b in inclusion projection$/],
  ['{"a": 0, "b": 1}', 31253, /^Cannot do inclusion on field b in exclusion projection$/],
  ['{"a": 0, "b": "x"}', 31310, /^Cannot use an expression b: "x" in an exclusion projection$/],
  ['{"a": 0, "b": {"$add": [1]}}', 31252, /expression other than \$meta in exclusion/],
  ['{"a": 1, "a.b": 1}', 31249, /^Path collision at a.b remaining portion b$/],
  ['{"a.b": 1, "a": 1}', 31250, /^Path collision at a$/],
  ['{"a": {}}', 51270, /empty sub-projection/],
  ['{"a.$": 1, "b.$": 1}', 31276, /more than one positional/],
  ['{"a.$": 0}', 31395, /positional/],
  ['{"a.$.b": 1}', 31394, /positional operator in the middle of a path/],
  ['{"a.$": {"b": 1}}', 31271, /positional projection/],
  ['{"a.$": "x"}', 31308, /positional projection/],
  ['{"a.$": 1, "b": {"$elemMatch": {}}}', 31255, /positional operator and \$elemMatch/],
  ['{"b": {"$elemMatch": {}}, "a.$": 1}', 31256, /positional operator and \$elemMatch/],
  ['{"a": {"$elemMatch": 1}}', 31274, /object required, but got int/],
  ['{"a.b": {"$elemMatch": {}}}', 31275, /nested field/],
  ['{"a.": 1}', 40353, /must not end/],
  ['{"a..$": 1}', 40353, /must not end/],
  ['{"$": 1}', 16410, /may not start with/],
  ['{"$.a": 1}', 16410, /may not start with/],
  ['{"$.a.$": 1}', 16410, /may not start with/],
];

test("parseProjection() refuses what MongoDB refuses", () => {
  for (const [spec, code, text] of refused) {
    assert.throws(
      () => parseProjection(parseExtendedDocument(spec)),
      (error: Error) => mongoCodeOf(error) === code && text.test(error.message),
      spec,
    );
  }
});
