import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { encodeDocument } from "../../bson/write.ts";
import { FieldPathReader } from "./field-path-reader.ts";

test("FieldPathReader reads the same values from large BSON as from decoded documents", () => {
  const many = Array.from({ length: 8_000 }, (_, at) => (at % 5 === 0 ? at : { n: at }));
  const document = documentOf({ a: { many, small: 1 }, b: [{ many }, 2, { many: [] }], c: many });
  const bytes = encodeDocument(document);
  for (const path of ["a", "a.many.n", "a.small", "a.none", "b.many", "b.many.n", "c.n", "d"]) {
    const reader = new FieldPathReader(path.split("."));
    assert.deepEqual(reader.read(bytes), reader.read(document), path);
  }
});

test("FieldPathReader counts the elements of an array in BSON", () => {
  const bytes = encodeDocument(documentOf({ a: [1, [2, 3], "x"], b: [], c: { d: 1 } }));
  const lengths = ["a", "b", "c", "d"].map((name) => new FieldPathReader([name]).lengthIn(bytes));
  assert.deepEqual(lengths, [3, 0, undefined, undefined]);
});
