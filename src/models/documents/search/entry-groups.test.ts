import assert from "node:assert/strict";
import { test } from "node:test";
import { conjunctsOf } from "../../../mql/filter/document-rank.ts";
import { parseFilter } from "../../../mql/filter/parse-filter.ts";
import { documentOf, encodeObject } from "../../../../test/support/documents-fixture.ts";
import { IndexPrefixFieldGrouper } from "./entry-groups.ts";

const groups = new IndexPrefixFieldGrouper(["a.b"]);
const documents = [{ a: { b: 1 } }, { a: { b: "x" } }, { a: 5 }, { a: [{ b: 2 }] }];

function read(condition: unknown, hasCollation = false): readonly number[] | undefined {
  const conjuncts = conjunctsOf(parseFilter(documentOf({ "a.b": condition })));
  const found = groups.groupsFor({ conjuncts, hasCollation });
  return (
    found &&
    documents.flatMap((each, at) => {
      return found.includes(groups.groupOf(encodeObject(each))) ? [at] : [];
    })
  );
}

test("IndexPrefixFieldGrouper selects the documents with the given value and the documents with arrays", () => {
  assert.deepEqual(
    [read(1n), read(null), read({ $in: [1, "x"] })],
    [
      [0, 3],
      [2, 3],
      [0, 1, 3],
    ],
  );
});

test("IndexPrefixFieldGrouper has no groups for a range, or for a string under a collation", () => {
  assert.deepEqual([read({ $gt: 1 }), read("x", true)], [undefined, undefined]);
  assert.deepEqual(read(1, true), [0, 3]);
});
