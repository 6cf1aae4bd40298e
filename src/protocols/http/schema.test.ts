import assert from "node:assert/strict";
import { test } from "node:test";
import {
  arraySchema,
  unionSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  recordSchema,
  stringSchema,
} from "./schema.ts";
import type { InferSchemaValue } from "./schema.ts";

const Person = objectSchema({
  name: stringSchema({ maxLength: 80 }),
  age: optionalSchema(integerSchema({ minimum: 0 })),
  role: enumSchema(["admin", "guest"]),
  tags: optionalSchema(recordSchema(stringSchema())),
  born: unionSchema(integerSchema(), stringSchema(), { description: "a year" }),
});

test("objectSchema() requires what is not optional and refuses unknown fields", () => {
  assert.deepEqual(Person.json.required, ["name", "role", "born"]);
  assert.equal(Person.json.additionalProperties, false);
  assert.deepEqual(Person.json.properties?.["age"], integerSchema({ minimum: 0 }).json);
  assert.equal(objectSchema({}).json.required, undefined);
});

test("InferSchemaValue is the type of a schema's values", () => {
  // Compiling is the test: a wrong type here is a compiler error.
  const least: InferSchemaValue<typeof Person> = { name: "a", role: "guest", born: 1970 };
  const most: InferSchemaValue<typeof Person> = {
    ...least,
    age: 1,
    tags: { a: "b" },
    born: "MCMLXX",
  };
  // @ts-expect-error: "owner" is no role
  const wrong: InferSchemaValue<typeof Person> = { ...most, role: "owner" };
  assert.ok(wrong);
});

test("arraySchema(), recordSchema() and unionSchema() hold the schemas they were given", () => {
  assert.deepEqual(arraySchema(stringSchema()).json, { type: "array", items: { type: "string" } });
  assert.deepEqual(recordSchema(integerSchema()).json, {
    type: "object",
    additionalProperties: integerSchema().json,
  });
  assert.deepEqual(unionSchema(integerSchema(), stringSchema(), { description: "x" }).json, {
    description: "x",
    anyOf: [integerSchema().json, { type: "string" }],
  });
});
