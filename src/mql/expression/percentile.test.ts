import { test } from "node:test";
import { checkAccumulatorCases } from "./test-groups.ts";

test("$stdDevPop, $stdDevSamp, $median and $percentile", () => {
  const numbers = '[{"a": 2}, {"a": 4}, {"a": "x"}, {"a": 4}, {"a": 6}]';
  const percentile = '"input": "$a", "p": [0, 0.5, 0.95]';
  checkAccumulatorCases([
    ['{"$stdDevPop": "$a"}', numbers, "1.4142135623730951"],
    ['{"$stdDevSamp": "$a"}', numbers, "1.632993161855452"],
    ['{"$stdDevSamp": "$a"}', '[{"a": 1}]', "null"],
    ['{"$median": {"input": "$a", "method": "approximate"}}', numbers, "4.0"],
    [`{"$percentile": {${percentile}, "method": "approximate"}}`, numbers, "[2.0, 4.0, 6.0]"],
    ['{"$median": {"input": "$a", "method": "continuous"}}', '[{"a": 1}, {"a": 2}]', "1.5"],
    ['{"$median": {"input": "$nope", "method": "approximate"}}', numbers, "null"],
    [
      '{"$median": {"input": "$a"}}',
      numbers,
      "40414 BSON field '$median.method' is missing but a required field",
    ],
  ]);
});
