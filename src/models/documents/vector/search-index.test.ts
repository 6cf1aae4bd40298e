import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { backingIndexesOfSearchIndex, groupIntoSearchIndexes } from "./search-index.ts";

const vector = { type: "vector", path: "e", numDimensions: 3, similarity: "dotProduct" };
const partsOf = (fields: unknown) => backingIndexesOfSearchIndex("s", documentOf({ fields }));

test("a search index has a part for each vector field and each filter field", () => {
  const fields = [{ type: "filter", path: "a" }, { type: "filter", path: "_id" }, vector];
  const parts = partsOf(fields);
  assert.deepEqual(
    parts.map(({ name }) => name),
    ["search:s:vector:e", "search:s:filter:a"],
  );
  const definition = documentOf({ fields });
  assert.deepEqual(groupIntoSearchIndexes(parts), [{ name: "s", definition, parts }]);
});

test("backingIndexesOfSearchIndex() says what is wrong with a definition", () => {
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [5, /fields is 5/],
    [[], /a field of type vector/],
    [[{ ...vector, type: "text" }], /type is "text"/],
    [[vector, vector], /path is "e"/],
    [[{ ...vector, numDimensions: 0 }], /numDimensions is 0/],
    [[{ ...vector, similarity: "near" }], /similarity is "near"/],
  ];
  for (const [fields, message] of cases) assert.throws(() => partsOf(fields), message);
});
