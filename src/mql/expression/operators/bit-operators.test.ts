import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("bitwise operators return the wider integer type", () => {
  checkExpressionCases([
    ['{"$bitAnd": [6, 3]}', "{}", "2"],
    ['{"$bitAnd": []}', "{}", "-1"],
    ['{"$bitOr": [6, {"$numberLong": "1"}]}', "{}", '{"$numberLong": "7"}'],
    ['{"$bitXor": [6, 3]}', "{}", "5"],
    ['{"$bitXor": [6, "$nope"]}', "{}", "null"],
    ['{"$bitNot": 5}', "{}", "-6"],
    ['{"$bitNot": [{"$numberLong": "5"}]}', "{}", '{"$numberLong": "-6"}'],
    ['{"$bitAnd": [1.5]}', "{}", "14 $bitAnd only supports int and long operands."],
    ['{"$bitNot": 1.0}', "{}", "14 $bitNot only supports int and long, not: double."],
  ]);
});
