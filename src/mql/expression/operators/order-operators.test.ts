import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("$firstN, $lastN, $minN and $maxN choose elements", () => {
  const document = '{"a": [3, null, 1, "x", 2]}';
  checkExpressionCases([
    ['{"$firstN": {"n": 2, "input": "$a"}}', document, "[3, null]"],
    ['{"$lastN": {"n": 2, "input": "$a"}}', document, '["x", 2]'],
    ['{"$minN": {"n": 2, "input": "$a"}}', document, "[1, 2]"],
    ['{"$maxN": {"n": 9, "input": "$a"}}', document, '["x", 3, 2, 1]'],
    ['{"$maxN": {"n": 0, "input": "$a"}}', document, "5787908 'n' must be greater than 0, found 0"],
    ['{"$maxN": {"n": 1, "input": 5}}', document, "5788200 Input must be an array, but found: int"],
  ]);
});

test("$sortArray sorts values, or documents by their fields", () => {
  const people = '{"a": [{"n": "b", "x": {"y": 1}}, {"n": "a", "x": {"y": 2}}, {"n": "c"}]}';
  checkExpressionCases([
    ['{"$sortArray": {"input": [3, "a", 1, null], "sortBy": 1}}', "{}", '[null, 1, 3, "a"]'],
    ['{"$sortArray": {"input": [3, 1, 2], "sortBy": -1}}', "{}", "[3, 2, 1]"],
    [
      '{"$let": {"vars": {"s": {"$sortArray": {"input": "$a", "sortBy": {"n": 1}}}},' +
        ' "in": "$$s.n"}}',
      people,
      '["a", "b", "c"]',
    ],
    [
      '{"$let": {"vars": {"s": {"$sortArray": {"input": "$a", "sortBy": {"x.y": -1}}}},' +
        ' "in": "$$s.n"}}',
      people,
      '["a", "b", "c"]',
    ],
    ['{"$sortArray": {"input": "$nope", "sortBy": 1}}', people, "null"],
    [
      '{"$sortArray": {"input": [], "sortBy": 2}}',
      people,
      "2 The $sort element value must be either 1 or -1",
    ],
  ]);
});

test("$zip transposes arrays", () => {
  checkExpressionCases([
    ['{"$zip": {"inputs": [["a"], ["b"], ["c"]]}}', "{}", '[["a", "b", "c"]]'],
    ['{"$zip": {"inputs": [[1, 2], [3]]}}', "{}", "[[1, 3]]"],
    [
      '{"$zip": {"inputs": [[null], [1, 2]], "useLongestLength": true, "defaults": [8, 9]}}',
      "{}",
      "[[null, 1], [8, 2]]",
    ],
    ['{"$zip": {"inputs": [[1], [2, 3]], "useLongestLength": true}}', "{}", "[[1, 2], [null, 3]]"],
    [
      '{"$zip": {"inputs": [[1], [2, 3]], "useLongestLength": true, "defaults": ["x", "y"]}}',
      "{}",
      '[[1, 2], ["x", 3]]',
    ],
    [
      '{"$zip": {"inputs": [[1]], "defaults": [1]}}',
      "{}",
      "34466 cannot specify defaults unless useLongestLength is true",
    ],
  ]);
});
