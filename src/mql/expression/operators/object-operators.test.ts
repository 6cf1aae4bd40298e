import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("$getField, $setField and $unsetField accept names that are invalid in paths", () => {
  const document = '{"a.b": 1, "$x": 2, "o": {"c.d": 3}}';
  const set = '"field": "c.d", "input": "$o"';
  checkExpressionCases([
    ['{"$getField": "a.b"}', document, "1"],
    ['{"$getField": {"$literal": "$x"}}', document, "2"],
    ['{"$getField": {"field": "c.d", "input": "$o"}}', document, "3"],
    ['{"$getField": "nope"}', document, "missing"],
    ['{"$getField": {"field": "a", "input": null}}', document, "null"],
    ['{"$getField": {"field": "a", "input": 5}}', document, "missing"],
    [
      '{"$getField": 5}',
      document,
      "5654602 $getField requires 'field' to evaluate to type String, but got int",
    ],
    [
      '{"$getField": {"field": {"$concat": ["a", "b"]}, "input": "$o"}}',
      document,
      "5654601 $getField requires 'field' to evaluate to a constant, " +
        "but got a non-constant argument",
    ],
    [
      '{"$setField": {"field": "a"}}',
      document,
      "4161103 $setField requires 'value' to be specified",
    ],
    [`{"$setField": {${set}, "value": "$nope"}}`, document, "{}"],
    [`{"$setField": {${set}, "value": "$o"}}`, document, '{"c.d": {"c.d": 3}}'],
    [`{"$unsetField": {${set}}}`, document, "{}"],
  ]);
});

test("$mergeObjects keeps the last value of each field", () => {
  checkExpressionCases([
    ['{"$mergeObjects": [{"a": 1, "b": 1}, null, "$nope", {"a": 2}]}', "{}", '{"a": 2, "b": 1}'],
    ['{"$mergeObjects": "$a"}', '{"a": {"x": 1}}', '{"x": 1}'],
    [
      '{"$mergeObjects": [{"a": 1}, 5]}',
      "{}",
      "40400 $mergeObjects requires object inputs, but input 5 is of type int",
    ],
  ]);
});
