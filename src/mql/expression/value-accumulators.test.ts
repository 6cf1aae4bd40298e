import { test } from "node:test";
import { checkAccumulatorCases } from "./test-groups.ts";

test("$sum and $avg skip non-numeric values", () => {
  const mixed = '[{"a": 1}, {"a": "x"}, {}, {"a": null}, {"a": 2}]';
  checkAccumulatorCases([
    ['{"$sum": "$a"}', mixed, "3"],
    ['{"$avg": "$a"}', mixed, "1.5"],
    ['{"$sum": "$nope"}', mixed, "0"],
    ['{"$avg": "$nope"}', mixed, "null"],
    ['{"$sum": "$a"}', '[{"a": 0.1}, {"a": 0.2}, {"a": 0.3}]', "0.6"],
    ['{"$sum": "$a"}', '[{"a": 2147483647}, {"a": 1}]', '{"$numberLong": "2147483648"}'],
    ['{"$sum": "$a"}', '[{"a": 1}, {"a": {"$numberDecimal": "0.5"}}]', '{"$numberDecimal": "1.5"}'],
    ['{"$count": {}}', mixed, "5"],
    ['{"$sum": ["$a", 1]}', mixed, "40237 The $sum accumulator is a unary operator"],
    ['{"$nope": 1}', mixed, "15952 unknown group operator '$nope'"],
  ]);
});

test("$firstN, $lastN, $minN and $maxN", () => {
  const mixed = '[{"a": 3}, {}, {"a": 1}, {"a": "x"}, {"a": 2}]';
  checkAccumulatorCases([
    ['{"$firstN": {"n": 2, "input": "$a"}}', mixed, "[3, null]"],
    ['{"$lastN": {"n": 2, "input": "$a"}}', mixed, '["x", 2]'],
    ['{"$lastN": {"n": 9, "input": "$a"}}', mixed, '[3, null, 1, "x", 2]'],
    ['{"$minN": {"n": 2, "input": "$a"}}', mixed, "[1, 2]"],
    ['{"$maxN": {"n": {"$add": [1, 1]}, "input": "$a"}}', mixed, '["x", 3]'],
    ['{"$maxN": {"n": -1, "input": "$a"}}', mixed, "5787908 'n' must be greater than 0, found -1"],
  ]);
});
