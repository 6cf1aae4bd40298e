import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument, parseExtendedJson } from "../../../bson/extended-json.ts";
import type { BsonArray } from "../../../bson/types.ts";
import { compileMatchingElementFinder } from "./matched-element.ts";

test("compileMatchingElementFinder() finds the first element that satisfies all conditions", () => {
  const cases: readonly (readonly [filter: string, elements: string, at: number | undefined])[] = [
    ['{"g": {"$gte": 80, "$lte": 88}}', "[70, 87, 90]", 1],
    ['{"g": {"$in": [90]}}', "[70, 87, 90]", 2],
    ['{"g": {"$all": [87]}}', "[70, 87, 90]", 1],
    ['{"g": 5}', "[70, 87, 90]", undefined],
    ['{"g.n": "b"}', '[{"n": "a"}, {"n": "b"}]', 1],
    ['{"$or": [{"g.n": "b"}, {"g.p": 1}]}', '[{"n": "a", "p": 1}, {"n": "b"}]', 0],
    ['{"g": {"$elemMatch": {"n": "b", "p": 2}}}', '[{"n": "b"}, {"n": "b", "p": 2}]', 1],
    ['{"g": {"$elemMatch": {"$gt": 75}}, "x": 1}', "[70, 87, 90]", 1],
  ];
  for (const [filter, elements, at] of cases) {
    const find = compileMatchingElementFinder(
      parseExtendedDocument(filter, { isQuery: true }),
      "g",
    );
    assert.equal(find?.(parseExtendedJson(elements) as BsonArray), at, filter);
  }
});

test("compileMatchingElementFinder() returns undefined if the filter has no condition on the elements", () => {
  for (const filter of ['{"x": 1}', '{"g": {"$size": 2}}', "{}"]) {
    assert.equal(
      compileMatchingElementFinder(parseExtendedDocument(filter), "g"),
      undefined,
      filter,
    );
  }
});
