import assert from "node:assert/strict";
import { test } from "node:test";
import { Binary, bsonTypes, toBsonDouble } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mongoCodeOf } from "../mql-error.ts";
import { parseBitPositions, parseTypeCodes, parseNonNegativeInt } from "./parse-arguments.ts";

test("parseTypeCodes() takes names, numbers and arrays of them", () => {
  assert.deepEqual([...parseTypeCodes("a", "string")], [bsonTypes.string]);
  assert.deepEqual(
    [...parseTypeCodes("a", [2n, "date", toBsonDouble(-1)])],
    [2, 9, bsonTypes.minKey],
  );
  assert.equal(parseTypeCodes("a", "number").size, 4);
});

test("parseBitPositions() takes masks and positions", () => {
  assert.deepEqual(parseBitPositions("a", "$bitsAllSet", 10), [1, 3]);
  assert.deepEqual(parseBitPositions("a", "$bitsAllSet", [1, toBsonDouble(3), 200]), [1, 3, 200]);
  assert.deepEqual(
    parseBitPositions("a", "$bitsAllSet", new Binary(0, Buffer.from([1, 2]))),
    [0, 9],
  );
});

type Parse = (value: BsonValue) => unknown;
const size: Parse = (value) => parseNonNegativeInt("$size", value);
const type: Parse = (value) => parseTypeCodes("a", value);
const bits: Parse = (value) => parseBitPositions("a", "$bitsAllSet", value);

const refused: readonly (readonly [parse: Parse, value: BsonValue, code: number, text: string])[] =
  [
    [size, "x", 2, 'Failed to parse $size. Expected a number in: $size: "x"'],
    [size, -1, 2, "Failed to parse $size. Expected a non-negative number in: $size: -1"],
    [size, 1.5, 2, "Failed to parse $size. Expected an integer: $size: 1.5"],
    [
      size,
      Number.NaN,
      2,
      "Failed to parse $size. Expected an integer, but found NaN in: $size: nan.0",
    ],
    [size, 1e300, 2, "Failed to parse $size. Cannot represent as a 64-bit integer: $size: 1e+300"],
    [type, "x", 2, "Unknown type name alias: x"],
    [type, 99, 2, "Invalid numerical type code: 99"],
    [type, Number.NaN, 2, "Invalid numerical type code: nan"],
    [type, -1.5, 2, "Invalid numerical type code: -1.5"],
    [type, 0, 2, "Invalid numerical type code: 0. Instead use {$exists:false}."],
    [type, [], 9, "a must match at least one type"],
    [type, true, 14, "type must be represented as a number or a string"],
    [bits, "x", 2, 'a takes an Array, a number, or a BinData but received: $bitsAllSet: "x"'],
    [bits, -1, 9, "Expected a non-negative number in: $bitsAllSet: -1"],
    [bits, 1.5, 9, "Expected an integer: $bitsAllSet: 1.5"],
    [bits, ["x"], 2, 'Failed to parse bit position. Expected a number in: 0: "x"'],
  ];

test("invalid arguments are rejected with MongoDB's messages", () => {
  for (const [parse, value, code, text] of refused) {
    assert.throws(
      () => parse(value),
      (error: Error) => {
        assert.equal(error.message, text);
        return mongoCodeOf(error) === code;
      },
    );
  }
});
