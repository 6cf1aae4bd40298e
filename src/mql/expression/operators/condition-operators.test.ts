import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("comparisons work across types, and a missing value sorts before null", () => {
  checkExpressionCases([
    ['{"$eq": ["$nope", null]}', "{}", "false"],
    ['{"$lt": ["$nope", null]}', "{}", "true"],
    ['{"$gt": ["a", 5]}', "{}", "true"],
    ['{"$eq": [1, 1.0]}', "{}", "true"],
    ['{"$cmp": [[1, 2], [1, 1]]}', "{}", "1"],
    ['{"$cmp": [1, 7]}', "{}", "-1"],
    ['{"$ne": [{"a": 1, "b": 2}, {"b": 2, "a": 1}]}', "{}", "true"],
    ['{"$gte": [2, "$a"]}', '{"a": 2}', "true"],
    ['{"$lte": ["$a", 1]}', '{"a": 2}', "false"],
  ]);
});

test("$and, $or and $not treat null, missing and zero as false", () => {
  checkExpressionCases([
    ['{"$and": []}', "{}", "true"],
    ['{"$or": []}', "{}", "false"],
    ['{"$and": ["", [], {}, "$a"]}', '{"a": 0.5}', "true"],
    ['{"$and": [1, "$nope"]}', "{}", "false"],
    ['{"$or": [0, null, {"$numberDecimal": "0.0"}, {"$numberLong": "0"}]}', "{}", "false"],
    ['{"$or": [1, {"$divide": [1, "$zero"]}]}', '{"zero": 0}', "true"],
    ['{"$not": ["$a"]}', '{"a": false}', "true"],
    ['{"$not": [[false]]}', "{}", "false"],
  ]);
});

test("$cond, $switch and $ifNull evaluate only what they return", () => {
  const wrong = '{"$divide": [1, 0]}';
  checkExpressionCases([
    [`{"$cond": [true, 1, ${wrong}]}`, "{}", "1"],
    [`{"$cond": {"if": "$a", "then": ${wrong}, "else": "no"}}`, "{}", '"no"'],
    ['{"$cond": [true, "$nope", 1]}', "{}", "missing"],
    ['{"$cond": {"if": 1, "then": 2}}', "{}", "17082 Missing 'else' parameter to $cond"],
    ['{"$ifNull": ["$a", null, "b"]}', '{"a": null}', '"b"'],
    [`{"$ifNull": ["$a", ${wrong}]}`, '{"a": 0}', "0"],
    ['{"$ifNull": ["$a", "$b"]}', "{}", "missing"],
    [
      '{"$switch": {"branches": [{"case": "$a", "then": 1}, {"case": "$b", "then": 2}]}}',
      '{"b": 1}',
      "2",
    ],
    ['{"$switch": {"branches": [{"case": 0, "then": 1}], "default": "d"}}', "{}", '"d"'],
    [
      '{"$switch": {"branches": [{"case": "$a", "then": 1}]}}',
      "{}",
      "40066 $switch could not find a matching branch for an input, " +
        "and no default was specified.",
    ],
    ['{"$switch": {"branches": []}}', "{}", "40068 $switch requires at least one branch."],
  ]);
});

test("$let defines variables for one expression", () => {
  checkExpressionCases([
    ['{"$let": {"vars": {"x": "$a", "y": 2}, "in": {"$add": ["$$x", "$$y"]}}}', '{"a": 1}', "3"],
    ['{"$let": {"vars": {"x": "$a"}, "in": "$$x.b"}}', '{"a": [{"b": 1}, {"b": 2}]}', "[1, 2]"],
    ['{"$let": {"vars": {"CURRENT": "$a"}, "in": "$b"}}', '{"a": {"b": 7}}', "7"],
    [
      '{"$let": {"vars": {"x": 1}, "in": {"$let": {"vars": {"x": 2, "y": "$$x"}, "in": "$$y"}}}}',
      "{}",
      "1",
    ],
    [
      '{"$let": {"vars": {"X": 1}, "in": 1}}',
      "{}",
      "9 'X' starts with an invalid character for a user variable name",
    ],
    ['{"$let": {"vars": {}}}', "{}", "16877 Missing 'in' parameter to $let"],
  ]);
});
