import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "./extended-json.ts";
import { Binary, BsonDate, BsonRegex, ObjectId } from "./types.ts";
import type { BsonValue } from "./types.ts";

const hex = "6a13b1f0c2d4e5f6a7b8c9d0";
const uuid = Buffer.from("c8edabc3f7384ca3b68dab92a91478a3", "hex");

/** These forms are accepted as input but never printed. */
const otherForms: readonly (readonly [string, BsonValue])[] = [
  ['{"$uuid":"c8edabc3-f738-4ca3-b68d-ab92a91478a3"}', new Binary(4, uuid)],
  ['{"$binary":"AQI=","$type":"80"}', new Binary(128, Buffer.from([1, 2]))],
  ['{"$type":"0","$binary":"AQI="}', new Binary(0, Buffer.from([1, 2]))],
  ['{"$date":5}', new BsonDate(5)],
  ['{"$date":1706702400000}', new BsonDate(1_706_702_400_000)],
  ['{"$date":"2024-01-31"}', new BsonDate(1_706_659_200_000)],
  ['{"$date":"2024-01-31T13:00:00.000+0100"}', new BsonDate(1_706_702_400_000)],
  ['{"$date":"2024-01-31T06:30-05:30"}', new BsonDate(1_706_702_400_000)],
  ['{"$regex":"^a","$options":"mi"}', new BsonRegex("^a", "im")],
  ['{"$options":"","$regex":"^a"}', new BsonRegex("^a", "")],
  [`{"$oid":"${hex.toUpperCase()}"}`, new ObjectId(hex)],
  // Query operators are left unchanged.
  ['{"$regex":"^a"}', new Map([["$regex", "^a"]])],
  ['{"$type":"string"}', new Map([["$type", "string"]])],
  [
    '{"$ref":"c","$id":5}',
    new Map<string, BsonValue>([
      ["$ref", "c"],
      ["$id", 5],
    ]),
  ],
];

test("readExtendedJsonType() reads the older and shorter forms", () => {
  for (const [text, value] of otherForms) assert.deepEqual(parseExtendedJson(text), value, text);
});

const wrongValues: readonly string[] = [
  '{"$numberInt":"2147483648"}',
  '{"$numberInt":5}',
  '{"$numberLong":"9223372036854775808"}',
  '{"$numberDouble":"0x1"}',
  '{"$numberDecimal":"one"}',
  '{"$date":"2024-02-30"}',
  '{"$date":"2024-01-31T12:00:00"}',
  '{"$date":"2024-01-31T25:00:00Z"}',
  '{"$date":0.5}',
  '{"$binary":{"base64":"AA=="}}',
  '{"$binary":"AA=="}',
  '{"$binary":{"base64":"!","subType":"00"}}',
  '{"$uuid":"c8edabc3"}',
  '{"$timestamp":{"t":-1,"i":0}}',
  '{"$timestamp":{"t":4294967296,"i":0}}',
  '{"$regularExpression":{"pattern":"a\\u0000","options":""}}',
  '{"$minKey":2}',
  '{"$undefined":false}',
  '{"$symbol":1}',
  '{"$code":"f","$scope":1}',
  '{"$dbPointer":{"$ref":"a","$id":1}}',
];

test("readExtendedJsonType() throws for values that a type cannot have", () => {
  for (const text of wrongValues) {
    const message = /line 1, column 1 has a wrong \$.*: expected /;
    assert.throws(() => parseExtendedJson(text), message, text);
  }
});
