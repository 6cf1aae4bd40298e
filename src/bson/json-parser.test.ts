import assert from "node:assert/strict";
import { test } from "node:test";
import { JsonParser } from "./json-parser.ts";
import { readExtendedJsonType } from "./typed-json.ts";
import { Double } from "./types.ts";
import type { BsonDocument, BsonValue } from "./types.ts";

function parsed(text: string): BsonValue {
  return new JsonParser(text, { what: "Filter" }, (object) =>
    readExtendedJsonType(object, false),
  ).parse();
}

const values: readonly (readonly [string, BsonValue])[] = [
  [" [ 1 ,\t2 ]\r\n", [1, 2]],
  ["1e3", new Double(1000)],
  ["-0", -0],
  ["9223372036854775808", 2 ** 63],
  ["-9223372036854775809", -(2 ** 63)],
  [`1${"0".repeat(400)}`, Number.POSITIVE_INFINITY],
  ['"\\u00e9\\ud83d\\ude00"', "é\u{1f600}"],
];

test("JsonParser infers the type of a number from its notation", () => {
  for (const [text, value] of values) assert.deepEqual(parsed(text), value, text);
});

test("JsonParser keeps the order of names", () => {
  const document = parsed('{"b":1,"10":2,"2":3,"__proto__":4,"b":5}') as BsonDocument;
  assert.deepEqual([...document.keys()], ["b", "10", "2", "__proto__"]);
  assert.equal(document.get("b"), 5);
});

test("JsonParser accepts unquoted names", () => {
  const document = parsed("{ age: {$gt: 5}, _id: 1 }") as BsonDocument;
  assert.deepEqual(
    [...document],
    [
      ["age", new Map([["$gt", 5]])],
      ["_id", 1],
    ],
  );
  for (const text of ["{not json", "{5: 1}", "{a b: 1}"]) assert.throws(() => parsed(text), text);
});

const deep = "[".repeat(201) + "]".repeat(201);

const faults: readonly (readonly [string, string])[] = [
  ["", "Filter must be JSON: it ends too early, at line 1, column 1"],
  ['{"a":1,}', "Filter must be JSON: line 1, column 8 ends a list after a comma"],
  ["{'a':1}", 'Filter must be JSON: line 1, column 2 has a single quote; use "'],
  ['{"a":\n01}', 'Filter must be JSON: line 2, column 2 has unexpected "1"'],
  ['"a\\x"', 'Filter must be JSON: line 1, column 3 has unexpected "\\\\"'],
  ["tru", 'Filter must be JSON: line 1, column 1 has unexpected "t"'],
  ["1 2", 'Filter must be JSON: line 1, column 3 has unexpected "2"'],
  [
    '{"_id":\n {"$oid":"5"}}',
    "Filter must be extended JSON: line 2, column 2 has a wrong $oid: expected 24 hexadecimal " +
      "digits in quotes",
  ],
  [
    '{"$numberInt":"5","a":1}',
    'Filter must be extended JSON: line 1, column 1 has "a" beside $numberInt, which must be alone',
  ],
  [
    '{"a\\u0000":1}',
    "Filter must be extended JSON: line 1, column 2 has a name with a zero character",
  ],
  [
    '["\\ud800"]',
    "Filter must be extended JSON: line 1, column 2 has a lone surrogate, which is not a " +
      "character",
  ],
  [
    deep,
    "Filter must be extended JSON: line 1, column 201 has more than 200 levels of objects and " +
      "arrays",
  ],
];

test("JsonParser reports the position, the cause and what was expected", () => {
  for (const [text, message] of faults) {
    assert.throws(() => parsed(text), {
      code: "INVALID_ARGUMENT",
      message,
    });
  }
});
