import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { BsonRegex, toBsonDouble, minKey } from "../../bson/types.ts";
import { mongoCodeOf } from "../mql-error.ts";
import { isTruthy } from "./parse-conditions.ts";
import { parseFilter } from "./parse-filter.ts";

test("$regex and $options are one condition", () => {
  const options = [
    ["$options", "mi"],
    ["$regex", "x"],
  ] as const;
  const regex = { kind: "regex", path: "a", regex: new BsonRegex("x", "im") };
  assert.deepEqual(parseFilter(new Map([["a", new Map(options)]])), regex);
  const negated = new Map([["a", new Map([["$not", new Map(options)]])]]);
  assert.deepEqual(parseFilter(negated), { kind: "not", filter: regex });
});

test("operators that negate are parsed as the opposite of others", () => {
  const parse = (conditions: string) => parseFilter(parseExtendedDocument(`{"a": ${conditions}}`));
  assert.deepEqual(parse('{"$nin": [1]}'), {
    kind: "not",
    filter: { kind: "in", path: "a", values: [1], regexes: [] },
  });
  assert.deepEqual(parse('{"$exists": 0.0}'), {
    kind: "not",
    filter: { kind: "exists", path: "a" },
  });
});

test("isTruthy() is false for zeros, false, null and missing values", () => {
  for (const value of [0, 0n, toBsonDouble(0), -0, false, null, undefined])
    assert.ok(!isTruthy(value));
  for (const value of [1, Number.NaN, "", [], minKey, new Map()]) assert.ok(isTruthy(value));
});

const refused: readonly (readonly [filter: string, code: number, message: string])[] = [
  ['{"a": {"$foo": 1}}', 2, "unknown operator: $foo"],
  ['{"a": {"$gt": 1, "b": 1}}', 2, "unknown operator: b"],
  ['{"a": {"$in": 1}}', 2, "$in needs an array"],
  ['{"a": {"$in": [{"$gt": 1}]}}', 2, "cannot nest $ under $in"],
  ['{"a": {"$mod": [0, 1]}}', 2, "divisor cannot be 0"],
  ['{"a": {"$mod": [1]}}', 2, "malformed mod, not enough elements"],
  ['{"a": {"$mod": [1, 2, 3]}}', 2, "malformed mod, too many elements"],
  ['{"a": {"$mod": ["x", 1]}}', 2, "malformed mod, divisor not a number"],
  ['{"a": {"$not": 1}}', 2, "$not needs a regex or a document"],
  ['{"a": {"$not": {}}}', 2, "$not cannot be empty"],
  ['{"a": {"$all": 1}}', 2, "$all needs an array"],
  ['{"a": {"$all": [{"$elemMatch": {}}, 1]}}', 2, "$all/$elemMatch has to be consistent"],
  ['{"a": {"$all": [{"$gt": 1}]}}', 2, "no $ expressions in $all"],
  ['{"a": {"$options": "i"}}', 2, "$options needs a $regex"],
  ['{"a": {"$regex": 1}}', 2, "$regex has to be a string"],
  [
    '{"a": {"$gt": {"$regularExpression": {"pattern": "", "options": ""}}}}',
    2,
    "Can't have RegEx as arg to predicate over field 'a'.",
  ],
];

test("invalid conditions are rejected with MongoDB's messages", () => {
  for (const [filter, code, message] of refused) {
    assert.throws(
      () => parseFilter(parseExtendedDocument(filter)),
      (error: Error) => {
        assert.equal(error.message, message, filter);
        return mongoCodeOf(error) === code;
      },
      filter,
    );
  }
});

test("in $all, a document that starts with an unknown operator is a value", () => {
  const filterOf = (text: string) => parseFilter(parseExtendedDocument(text));
  assert.deepEqual(filterOf('{"a": {"$all": [{"$unknown": 1}, 2]}}'), {
    kind: "and",
    filters: [filterOf('{"a": {"$eq": {"$unknown": 1}}}'), filterOf('{"a": 2}')],
  });
});
