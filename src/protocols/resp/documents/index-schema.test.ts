import assert from "node:assert/strict";
import { test } from "node:test";
import { bsonTypes } from "../../../bson/types.ts";
import { parseIndexSchema } from "./index-schema.ts";

const requests = (schema: unknown) => {
  return parseIndexSchema(Buffer.from(JSON.stringify(schema)), undefined);
};

test("parseIndexSchema() returns one request per index", () => {
  const options = { unique: true, sparse: true, expire_after_seconds: 5, descending: true };
  const [first, second] = requests({
    at: { bson_type: "datetime", ...options },
    $vector: { field: "e", dimensions: 3, distance: "dot_product" },
  });
  assert.equal(first?.name, "selector:at.bsonType:DATE_TIME");
  assert.deepEqual([first.key, first.types], [new Map([["at", -1]]), [bsonTypes.date]]);
  assert.deepEqual([first.isUnique, first.isSparse, first.expireAfterSeconds], [true, true, 5]);
  assert.deepEqual(second?.key, new Map([["e", "vector"]]));
});

test("parseIndexSchema() names what is wrong", () => {
  const field = { selector: "a", bson_type: "int32" };
  const many = { selector: "b", bson_type: "string", multi_key: true };
  const compound = (schema: object) => ({ $compound: [schema] });
  const vector = (schema: object) => {
    return { $vector: { field: "e", dimensions: 3, distance: "cosine", ...schema } };
  };
  const cases: readonly (readonly [schema: unknown, message: string])[] = [
    [[], "Invalid index schema"],
    [{}, "Index schemas cannot be empty"],
    [{ age: 1 }, `Invalid index schema: 'age' must be an object such as {"bson_type": "int32"}`],
    [{ a: {} }, "'bson_type' cannot be null"],
    [{ a: { bson_type: "int322" } }, "Unknown BSON type: int322"],
    [
      { a: { bson_type: "int32", uniqe: true } },
      "Invalid index schema: 'a' has 'uniqe', expected one of bson_type, multi_key, descending, " +
        "name, unique, collation, sparse, partial_filter, expire_after_seconds; " +
        "did you mean unique?",
    ],
    [
      { a: { bson_type: "int32", unique: 1 } },
      "Invalid index schema: 'unique' must be true or false",
    ],
    [{ a: { ...many, unique: true, selector: undefined } }, "A unique index cannot be multi-key"],
    [
      { a: { bson_type: "int32", collation: { locale: "en" } } },
      "Collation is only supported for STRING indexes",
    ],
    [compound({ fields: [field] }), "Compound index requires at least 2 fields"],
    [compound({ fields: [field, field] }), "Duplicate selector in compound index: 'a'"],
    [compound({ fields: [field, {}] }), "Each compound index field must have a 'selector'"],
    [
      compound({ fields: [field, { selector: "b" }] }),
      "Each compound index field must have a 'bson_type'",
    ],
    [
      compound({ fields: [many, { ...many, selector: "c" }] }),
      "Compound index allows at most one multi-key field",
    ],
    [
      compound({ fields: Array.from({ length: 33 }, () => field) }),
      "Compound index supports at most 32 fields",
    ],
    [vector({ field: "" }), "Vector index 'field' cannot be null or empty"],
    [vector({ dimensions: 0 }), "Vector index 'dimensions' must be >= 1, got 0"],
    [vector({ distance: null }), "Vector index 'distance' cannot be null"],
    [vector({ distance: "far" }), "Unknown distance: far"],
  ];
  for (const [schema, message] of cases) {
    assert.throws(() => requests(schema), { message: `ERR ${message}` }, JSON.stringify(schema));
  }
});
