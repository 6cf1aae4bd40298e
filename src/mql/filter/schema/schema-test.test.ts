import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../../bson/extended-json.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { mongoCodeOf } from "../../mql-error.ts";
import { compileFilter } from "../compile-filter.ts";

function isValid(schema: string, document: string): boolean {
  const filter = compileFilter(parseExtendedDocument(`{"$jsonSchema": ${schema}}`), { now: 0 });
  return filter.matches(encodeDocument(parseExtendedDocument(document)));
}

test("a top-level $jsonSchema applies to the whole document", () => {
  assert.ok(isValid('{"bsonType": "object", "required": ["a"], "maximum": 1}', '{"a": 5}'));
  assert.ok(!isValid('{"bsonType": "string"}', "{}"));
  assert.ok(isValid('{"enum": [{"a": 1}]}', '{"a": 1}'));
});

const refused: readonly (readonly [schema: string, code: number, message: string])[] = [
  ["1", 14, "$jsonSchema must be an object"],
  ['{"x": 1}', 9, "Unknown $jsonSchema keyword: x"],
  ['{"$ref": 1}', 9, "$jsonSchema keyword '$ref' is not currently supported"],
  ['{"type": "integer"}', 9, "$jsonSchema type 'integer' is not currently supported."],
  ['{"type": "int"}', 2, "Unknown type name alias: int"],
  [
    '{"bsonType": 5}',
    14,
    "$jsonSchema keyword 'bsonType' must be either a string or an array of strings",
  ],
  [
    '{"type": "null", "bsonType": "null"}',
    9,
    "Cannot specify both $jsonSchema keywords 'type' and 'bsonType'",
  ],
  ['{"maximum": "x"}', 14, "$jsonSchema keyword 'maximum' must be a number"],
  [
    '{"exclusiveMaximum": true}',
    9,
    "$jsonSchema keyword 'maximum' must be a present if exclusiveMaximum is present",
  ],
  ['{"minLength": -1}', 9, "Expected a non-negative number in: minLength: -1"],
  ['{"multipleOf": 0}', 9, "$jsonSchema keyword 'multipleOf' must have a positive value"],
  ['{"required": []}', 9, "$jsonSchema keyword 'required' cannot be an empty array"],
  [
    '{"required": ["a", "a"]}',
    9,
    "$jsonSchema keyword 'required' array cannot contain duplicate values",
  ],
  ['{"properties": {"a": 1}}', 14, "Nested schema for $jsonSchema property 'a' must be an object"],
  ['{"anyOf": []}', 2, "$jsonSchema keyword 'anyOf' must be a non-empty array"],
  ['{"enum": [1, 1]}', 9, "$jsonSchema keyword 'enum' array cannot contain duplicate values."],
  ['{"title": 1}', 14, "$jsonSchema keyword 'title' must be of type string"],
];

test("$jsonSchema refuses schemas that MongoDB refuses", () => {
  for (const [schema, code, message] of refused) {
    assert.throws(
      () => isValid(schema, "{}"),
      (error: Error) => {
        assert.equal(error.message, message);
        return mongoCodeOf(error) === code;
      },
      schema,
    );
  }
});
