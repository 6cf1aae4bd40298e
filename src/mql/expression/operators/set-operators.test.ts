import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("set operators ignore order and duplicates", () => {
  checkExpressionCases([
    ['{"$setEquals": [["a", "b", "a"], ["b", "a"]]}', "{}", "true"],
    ['{"$setEquals": [[1, 2], [1, 3]]}', "{}", "false"],
    [
      '{"$setUnion": [["rose", "orchid"], ["jasmine", "rose"]]}',
      "{}",
      '["jasmine", "orchid", "rose"]',
    ],
    ['{"$setUnion": [[1], "$nope"]}', "{}", "null"],
    ['{"$setIntersection": [[3, 1, 1.0, [2]], [1, 3, 2]]}', "{}", "[1, 3]"],
    ['{"$setIntersection": []}', "{}", "[]"],
    ['{"$setDifference": [[3, 1, 1, 2], [1]]}', "{}", "[3, 2]"],
    ['{"$setIsSubset": [[1, 1], [2, 1]]}', "{}", "true"],
    ['{"$setIsSubset": [[1, [2]], [2, 1]]}', "{}", "false"],
    ['{"$allElementsTrue": [[true, 1, "x"]]}', "{}", "true"],
    ['{"$allElementsTrue": [[]]}', "{}", "true"],
    ['{"$anyElementTrue": [[null, 0, false]]}', "{}", "false"],
  ]);
});

test("set operators reject operands that are not arrays", () => {
  checkExpressionCases([
    [
      '{"$setEquals": [[1], null]}',
      "{}",
      "17044 All operands of $setEquals must be arrays. One argument is of type: null",
    ],
    [
      '{"$setIsSubset": [[1], "$nope"]}',
      "{}",
      "17042 both operands of $setIsSubset must be arrays. Second argument is of type: missing",
    ],
    [
      '{"$anyElementTrue": 1}',
      "{}",
      "17041 $anyElementTrue's argument must be an array, but is int",
    ],
  ]);
});
