import assert from "node:assert/strict";
import { test } from "node:test";
import {
  bsonTypes,
  Code,
  Double,
  toBsonDouble,
  isInt32,
  isNumeric,
  maxKey,
  minKey,
  typeNameOfCode,
  typeNameOfValue,
  bsonTypeByName,
  bsonTypeOf,
  undefinedValue,
} from "./types.ts";
import type { BsonValue } from "./types.ts";

test("bsonTypeOf() returns a value's BSON type", () => {
  const cases: readonly (readonly [BsonValue, string])[] = [
    [5, "int"],
    [-0, "double"],
    [2 ** 31, "double"],
    [-(2 ** 31), "int"],
    [Number.NaN, "double"],
    [new Double(5), "double"],
    [5n, "long"],
    ["", "string"],
    [null, "null"],
    [new Map(), "object"],
    [[], "array"],
    [new Code("f()"), "javascript"],
    [new Code("f()", new Map()), "javascriptWithScope"],
    [minKey, "minKey"],
    [maxKey, "maxKey"],
    [undefinedValue, "undefined"],
  ];
  for (const [value, name] of cases) assert.equal(typeNameOfValue(value), name);
  assert.equal(typeNameOfValue(undefined), "missing");
  assert.equal(bsonTypeOf(5), bsonTypes.int32);
});

test("type names and type codes convert in both directions", () => {
  for (const type of Object.values(bsonTypes))
    assert.equal(bsonTypeByName(typeNameOfCode(type)), type);
  assert.equal(bsonTypeByName("int64"), undefined);
  assert.equal(typeNameOfCode(99), "unknown");
});

test("toBsonDouble() keeps whole numbers doubles", () => {
  for (const value of [0, -0, 5, 1.5, 2 ** 40, Number.NaN]) {
    assert.equal(bsonTypeOf(toBsonDouble(value)), bsonTypes.double);
    assert.ok(isNumeric(toBsonDouble(value)));
  }
  assert.deepEqual([isInt32(2 ** 31 - 1), isInt32(2 ** 31), isInt32(0.5)], [true, false, false]);
});
