import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("accumulators used as expressions take their operands, or the elements of a single array", () => {
  const document = '{"a": [1, 2, "x", null, 6], "b": 3}';
  checkExpressionCases([
    ['{"$sum": "$a"}', document, "9"],
    ['{"$sum": ["$a", "$b"]}', document, "3"],
    ['{"$sum": "$b"}', document, "3"],
    ['{"$avg": "$a"}', document, "3.0"],
    ['{"$avg": "$nope"}', document, "null"],
    ['{"$min": "$a"}', document, "1"],
    ['{"$max": ["$b", 7, null]}', document, "7"],
    ['{"$stdDevPop": [[1, 3]]}', document, "1.0"],
    ['{"$median": {"input": "$a", "method": "approximate"}}', document, "2.0"],
    [
      '{"$percentile": {"input": "$a", "p": [0.9, 0.1], "method": "approximate"}}',
      document,
      "[6.0, 1.0]",
    ],
  ]);
});
