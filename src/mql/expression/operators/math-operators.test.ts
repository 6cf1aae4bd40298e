import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("$pow returns an integer if its operands are integers and the result fits", () => {
  checkExpressionCases([
    ['{"$pow": [2, 10]}', "{}", "1024"],
    ['{"$pow": [2, 40]}', "{}", '{"$numberLong": "1099511627776"}'],
    ['{"$pow": [{"$numberLong": "3"}, 2]}', "{}", '{"$numberLong": "9"}'],
    ['{"$pow": [2, 64]}', "{}", "18446744073709552000.0"],
    ['{"$pow": [2, -1]}', "{}", "0.5"],
    ['{"$pow": [-1, -3]}', "{}", "-1"],
    ['{"$pow": [2.0, 3]}', "{}", "8.0"],
    [
      '{"$pow": [{"$numberDecimal": "1.1"}, 2]}',
      "{}",
      '{"$numberDecimal": "1.210000000000000000000000000000000"}',
    ],
    ['{"$pow": [0, -1]}', "{}", "28764 $pow cannot take a base of 0 and a negative exponent"],
  ]);
});

test("roots and logarithms", () => {
  checkExpressionCases([
    ['{"$sqrt": 25}', "{}", "5.0"],
    [
      '{"$sqrt": {"$numberDecimal": "2"}}',
      "{}",
      '{"$numberDecimal": "1.414213562373095048801688724209698"}',
    ],
    ['{"$sqrt": -1}', "{}", "28714 $sqrt's argument must be greater than or equal to 0"],
    ['{"$ln": 1}', "{}", "0.0"],
    ['{"$log10": 1000}', "{}", "3.0"],
    ['{"$log": [8, 2]}', "{}", "3.0"],
    ['{"$exp": 0}', "{}", "1.0"],
    ['{"$exp": "$nope"}', "{}", "null"],
    ['{"$ln": 0}', "{}", "28766 $ln's argument must be a positive number, but is 0"],
    [
      '{"$log": [8, 1]}',
      "{}",
      "28759 $log's base must be a positive number not equal to 1, but is 1",
    ],
  ]);
});

test("trigonometric operators", () => {
  checkExpressionCases([
    ['{"$sin": 0}', "{}", "0.0"],
    ['{"$cos": {"$numberDecimal": "0"}}', "{}", '{"$numberDecimal": "1"}'],
    ['{"$atan2": [1, 1]}', "{}", "0.7853981633974483"],
    ['{"$degreesToRadians": 180}', "{}", "3.141592653589793"],
    ['{"$radiansToDegrees": 3.141592653589793}', "{}", "180.0"],
    ['{"$acos": 2}', "{}", "50989 cannot apply $acos to 2, value must be in [-1,1]"],
    ['{"$tan": "x"}', "{}", "28765 $tan only supports numeric types, not string"],
  ]);
});
