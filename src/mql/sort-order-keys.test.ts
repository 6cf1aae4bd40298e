import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../bson/extended-json.ts";
import { encodeOrderedKey } from "../bson/ordered-key.ts";
import { undefinedValue } from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";
import { encodeDocument } from "../bson/write.ts";
import {
  readSortKey,
  toSortableString,
  toSortableStringInSteps,
  readTopLevelSortValue,
  parseSortPath,
} from "./sort-order-keys.ts";

function keyOf(paths: string, document: string): readonly unknown[] {
  return readSortKey(encodeDocument(parseExtendedDocument(document)), {
    paths: paths.split(" ").map(parseSortPath),
    keep: toSortableString,
    keepLarge: toSortableStringInSteps,
    compare: (a, b) => {
      const x = a.join();
      const y = b.join();
      return x < y ? -1 : Number(x > y);
    },
  });
}

const cases: readonly (readonly [paths: string, document: string, values: readonly BsonValue[]])[] =
  [
    ["a b", '{"a": 1}', [1, null]],
    ["a", '{"a": [3, [1], 2]}', [2]],
    ["a", '{"a": []}', [undefinedValue]],
    ["a.b", '{"a": []}', [null]],
    ["a.b", '{"a": [{"b": [5, 4]}, {"b": 6}]}', [4]],
    ["a.b a.c", '{"a": [{"b": 2, "c": 1}, {"b": 1, "c": 9}]}', [1, 9]],
    ["a.b.c d", '{"a": {"b": {"c": 7}}, "d": [2, 1]}', [7, 1]],
    ["a.1", '{"a": [1, 5]}', [5]],
    ["a.1.b", '{"a": [1, {"b": 5}]}', [5]],
    ["a a.b", '{"a": [{"b": 5}]}', [new Map([["b", 5]]), 5]],
  ];

test("readSortKey() is the first key of an index on the same paths", () => {
  for (const [paths, document, values] of cases) {
    assert.deepEqual(
      keyOf(paths, document),
      values.map(encodeOrderedKey),
      `${paths} of ${document}`,
    );
  }
  assert.throws(() => keyOf("a b", '{"a": [1], "b": [1]}'), /parallel arrays/);
});

test("readTopLevelSortValue() leaves arrays and paths with dots to readSortKey()", () => {
  const document = encodeDocument(
    new Map<string, BsonValue>([
      ["a", 1],
      ["b", [1]],
    ]),
  );
  const keys = ["a", "b", "c", "a.b"].map((path) =>
    readTopLevelSortValue(document, parseSortPath(path), toSortableString),
  );
  assert.deepEqual(keys, [encodeOrderedKey(1), undefined, encodeOrderedKey(null), undefined]);
});
