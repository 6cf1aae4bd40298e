import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { bsonTypes } from "../../bson/types.ts";
import { encodeDocument, encodeValue } from "../../bson/write.ts";
import { compileFieldsTest } from "./field-test.ts";
import { compilePathTest } from "./path-test.ts";
import { MISSING_TYPE, valueAt } from "./value-test.ts";

/** Returns every value that a condition on the path is tested against. */
function tried(path: string, text: string, opensArrays = true): string {
  const values: string[] = [];
  const [name = "", ...rest] = path.split(".");
  const visit = compilePathTest(rest, {
    test: (bytes, type, at) => {
      const value = type === bsonTypes.document ? {} : valueAt(bytes, type, at);
      values.push(type === MISSING_TYPE ? "missing" : JSON.stringify(value));
      return false;
    },
    opensArrays,
    place: { position: -1 },
  });
  compileFieldsTest([{ name, test: visit }])(encodeDocument(parseExtendedDocument(text)), 0);
  return values.join(" ");
}

const cases: readonly (readonly [path: string, document: string, values: string])[] = [
  ["a", '{"a": 1}', "1"],
  ["a", "{}", "missing"],
  ["a", '{"a": [1, [2]]}', "1 [2] [1,[2]]"],
  ["a.b", '{"a": {"b": 1}}', "1"],
  ["a.b", '{"a": 5}', "missing"],
  ["a.b", '{"a": [{"b": 1}, {}, 7, [{"b": 2}]]}', "1 missing"],
  ["a.b", '{"a": []}', ""],
  ["a.b.c", '{"a": [{"b": [{"c": [1, 2]}]}]}', "1 2 [1,2]"],
  ["a.1", '{"a": [7, [8, 9]]}', "[8,9]"],
  ["a.0", '{"a": [{"0": 5}]}', "5 {}"],
  ["a.0.b", '{"a": [{"b": 1}, {"b": 2}]}', "missing 1 missing"],
  ["a.0.0", '{"a": [[3, 4]]}', "3"],
  ["a.01", '{"a": [1, 2]}', ""],
];

test("compilePathTest() tries the values that MongoDB tries", () => {
  for (const [path, document, values] of cases) {
    assert.equal(tried(path, document), values, `${path} in ${document}`);
  }
  assert.equal(tried("a", '{"a": [1, 2]}', false), "[1,2]");
});

test("compilePathTest() takes paths of any length", () => {
  const names = Array.from({ length: 10_000 }, (_, at) => String(at % 3));
  const end = { test: () => true, opensArrays: true, place: { position: -1 } };
  const { bytes, type, at } = encodeValue([[[1]]]);
  assert.equal(compilePathTest(names, end)(bytes, type, at), false);
});
