import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("$type, formatting of doubles, sizes and timestamps", () => {
  const document =
    '{"a": {"x": 1}, "t": {"$timestamp": {"t": 5, "i": 2}}, "l": {"$numberLong": "1"}}';
  checkExpressionCases([
    ['{"$type": "$nope"}', document, '"missing"'],
    ['{"$toString": {"$add": [0.1, 0.2]}}', document, '"0.30000000000000004"'],
    ['{"$toString": 1234567890123456789.0}', document, '"1.2345678901234568e+18"'],
    ['{"$toString": 0.00001}', document, '"1e-05"'],
    ['{"$toString": 5.0}', document, '"5"'],
    ['{"$type": "$l"}', document, '"long"'],
    ['{"$isNumber": "$l"}', document, "true"],
    ['{"$isNumber": "1"}', document, "false"],
    ['{"$binarySize": "é"}', document, "2"],
    ['{"$bsonSize": "$a"}', document, "12"],
    ['{"$tsSecond": "$t"}', document, '{"$numberLong": "5"}'],
    ['{"$tsIncrement": "$t"}', document, '{"$numberLong": "2"}'],
  ]);
});
