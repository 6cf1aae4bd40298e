import { test } from "node:test";
import { checkAccumulatorCases } from "./test-groups.ts";

test("$min, $max, $first, $last, $push and $addToSet", () => {
  const mixed = '[{"a": null}, {"a": 3}, {"a": "x"}, {"a": 3.0}, {}]';
  checkAccumulatorCases([
    ['{"$min": "$a"}', mixed, "3"],
    ['{"$max": "$a"}', mixed, '"x"'],
    ['{"$min": "$nope"}', mixed, "null"],
    ['{"$first": "$a"}', mixed, "null"],
    ['{"$last": "$a"}', mixed, "missing"],
    ['{"$push": "$a"}', mixed, '[null, 3, "x", 3.0]'],
    ['{"$addToSet": "$a"}', mixed, '[null, 3, "x"]'],
  ]);
});

test("$first and $firstN compute only what they need", () => {
  const words = '{"$split": ["$a", ","]}';
  const documents = '[{"a": "x,y"}, {"a": "z"}, {"a": 5}]';
  const text = "$split requires an expression that evaluates to a string as a first argument";
  const refusal = `40085 ${text}, found: int`;
  checkAccumulatorCases([
    [`{"$first": ${words}}`, documents, '["x", "y"]'],
    [`{"$firstN": {"n": 2, "input": ${words}}}`, documents, '[["x", "y"], ["z"]]'],
    [`{"$firstN": {"n": 3, "input": ${words}}}`, documents, refusal],
    [`{"$top": {"sortBy": {"a": -1}, "output": ${words}}}`, documents, '["z"]'],
    [`{"$last": ${words}}`, documents, refusal],
  ]);
});

test("$mergeObjects merges the documents of a group", () => {
  checkAccumulatorCases([
    [
      '{"$mergeObjects": "$a"}',
      '[{"a": {"x": 1, "y": 1}}, {}, {"a": {"x": 2}}]',
      '{"x": 2, "y": 1}',
    ],
    [
      '{"$accumulator": {}}',
      "[]",
      "115 $accumulator is not supported: the server runs no JavaScript",
    ],
  ]);
});
