import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../../test/support/documents-fixture.ts";
import { toDescendingKey, encodeOrderedKey } from "../../../bson/ordered-key.ts";
import { scanDirectionForSort, documentSortKey } from "./entry-order.ts";

test("scanDirectionForSort() skips fields with a single value, and needs one direction", () => {
  const parts = [
    { at: 1, isOpposite: true },
    { at: 3, isOpposite: true },
  ];
  assert.equal(
    scanDirectionForSort(parts, (at) => at % 2 === 0),
    "reverse",
  );
  assert.equal(
    scanDirectionForSort(parts, (at) => at === 0),
    undefined,
  );
  assert.equal(
    scanDirectionForSort([{ at: 0, isOpposite: false }, ...parts], (at) => at === 2),
    undefined,
  );
});

test("documentSortKey() joins the keys of the fields, unless there is an array on a path", () => {
  const sort = [
    { path: "a.b", isDescending: true },
    { path: "c", isDescending: false },
  ];
  const expected = toDescendingKey(encodeOrderedKey(5)) + encodeOrderedKey(null);
  assert.equal(documentSortKey(encodeObject({ a: { b: 5 } }), sort), expected);
  assert.equal(documentSortKey(encodeObject({ a: [{ b: 5 }] }), sort), undefined);
});
