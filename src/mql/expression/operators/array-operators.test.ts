import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("$arrayElemAt, $first, $last and $slice count from both ends", () => {
  checkExpressionCases([
    ['{"$arrayElemAt": [[1, 2, 3], -1]}', "{}", "3"],
    ['{"$arrayElemAt": ["$a", 1.0]}', '{"a": [1, "x"]}', '"x"'],
    ['{"$arrayElemAt": ["$a", 5]}', '{"a": [1]}', "missing"],
    ['{"$arrayElemAt": ["$a", 5]}', "{}", "null"],
    ['{"$first": "$a"}', '{"a": [7, 8]}', "7"],
    ['{"$last": "$a"}', '{"a": [7, 8]}', "8"],
    ['{"$last": "$a"}', '{"a": []}', "missing"],
    ['{"$first": 1}', "{}", "28689 $first's argument must be an array, but is int"],
    ['{"$slice": [[1, 2, 3], 2]}', "{}", "[1, 2]"],
    ['{"$slice": [[1, 2, 3], -2]}', "{}", "[2, 3]"],
    ['{"$slice": [[1, 2, 3], -5, 1]}', "{}", "[1]"],
    ['{"$slice": [[1, 2, 3], 1, 5]}', "{}", "[2, 3]"],
    ['{"$slice": [[1, 2, 3], 15, 2]}', "{}", "[]"],
    ['{"$slice": [[1], 1, 0]}', "{}", "28729 Third argument to $slice must be positive: 0"],
  ]);
});

test("$in, $indexOfArray, $size and $isArray", () => {
  checkExpressionCases([
    ['{"$in": [2.0, [1, 2]]}', "{}", "true"],
    ['{"$in": ["$nope", [null]]}', "{}", "false"],
    ['{"$in": [1, 1]}', "{}", "40081 $in requires an array as a second argument, found: int"],
    ['{"$indexOfArray": [["a", "b", "b"], "b"]}', "{}", "1"],
    ['{"$indexOfArray": [["a", "b", "b"], "b", 2]}', "{}", "2"],
    ['{"$indexOfArray": [["a", "b"], "b", 0, 1]}', "{}", "-1"],
    ['{"$indexOfArray": [null, "b"]}', "{}", "null"],
    ['{"$size": [[1, 2]]}', "{}", "2"],
    [
      '{"$size": "$nope"}',
      "{}",
      "17124 The argument to $size must be an array, but was of type: missing",
    ],
    ['{"$isArray": ["$a"]}', '{"a": []}', "true"],
    ['{"$isArray": "$a"}', '{"a": {}}', "false"],
  ]);
});

test("$range, $reverseArray and $concatArrays make arrays", () => {
  checkExpressionCases([
    ['{"$range": [0, 10, 3]}', "{}", "[0, 3, 6, 9]"],
    ['{"$range": [3, 0, -1]}', "{}", "[3, 2, 1]"],
    ['{"$range": [0, 10, -1]}', "{}", "[]"],
    ['{"$range": [0, 5, 0]}', "{}", "34449 $range requires a non-zero step value"],
    [
      '{"$range": ["a", 5]}',
      "{}",
      "34443 $range requires a numeric starting value, found value of type: string",
    ],
    [
      '{"$range": [0, 2147483647]}',
      "{}",
      "146 $range would use too much memory: 2147483647 elements, at most 5000000",
    ],
    ['{"$reverseArray": [[1, [2, 3]]]}', "{}", "[[2, 3], 1]"],
    ['{"$concatArrays": [["a"], ["b", ["c"]], []]}', "{}", '["a", "b", ["c"]]'],
    ['{"$concatArrays": [["a"], "$nope"]}', "{}", "null"],
    ['{"$concatArrays": [1]}', "{}", "28664 $concatArrays only supports arrays, not int"],
  ]);
});

test("$arrayToObject and $objectToArray are inverses", () => {
  const pairs = '[{"k": "a", "v": 1}, {"k": "b", "v": null}]';
  checkExpressionCases([
    ['{"$objectToArray": "$x"}', '{"x": {"a": 1, "b": null}}', pairs],
    ['{"$arrayToObject": "$x"}', `{"x": ${pairs}}`, '{"a": 1, "b": null}'],
    ['{"$arrayToObject": {"$literal": [["a", 1], ["a", 2]]}}', "{}", '{"a": 2}'],
    ['{"$objectToArray": 1}', "{}", "40390 $objectToArray requires a document input, found: int"],
    [
      '{"$arrayToObject": {"$literal": [["a"]]}}',
      "{}",
      "40397 $arrayToObject requires an array of size 2 arrays,found array of size: 1",
    ],
  ]);
});
