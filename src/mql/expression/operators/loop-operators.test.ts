import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("$map, $filter and $reduce evaluate an expression for each element", () => {
  const document = '{"a": [1, 2, 3], "b": 10}';
  checkExpressionCases([
    ['{"$map": {"input": "$a", "in": {"$add": ["$$this", "$b"]}}}', document, "[11, 12, 13]"],
    ['{"$map": {"input": "$a", "as": "x", "in": "$$x.y"}}', document, "[null, null, null]"],
    ['{"$map": {"input": "$nope", "in": 1}}', document, "null"],
    [
      '{"$map": {"input": "$b", "in": 1}}',
      document,
      "16883 input to $map must be an array not int",
    ],
    ['{"$map": {"input": "$a"}}', document, "16882 Missing 'in' parameter to $map"],
    ['{"$filter": {"input": "$a", "cond": {"$gt": ["$$this", 1]}}}', document, "[2, 3]"],
    ['{"$filter": {"input": "$a", "as": "x", "cond": "$$x", "limit": 2}}', document, "[1, 2]"],
    [
      '{"$filter": {"input": "$a", "cond": 1, "limit": 0}}',
      document,
      "327392 $filter: limit must be greater than 0: 0",
    ],
    [
      '{"$reduce": {"input": "$a", "initialValue": "$b", "in": {"$add": ["$$value", "$$this"]}}}',
      document,
      "16",
    ],
    ['{"$reduce": {"input": [], "initialValue": "x", "in": 1}}', document, '"x"'],
  ]);
});

test("nested loops see the variables of enclosing loops", () => {
  const inner = '{"$map": {"input": "$$x", "as": "y", "in": {"$multiply": ["$$y", "$b"]}}}';
  const outer = `{"$map": {"input": "$a", "as": "x", "in": ${inner}}}`;
  checkExpressionCases([[outer, '{"a": [[1, 2], [3]], "b": 2}', "[[2, 4], [6]]"]]);
});

test("loops fail when they take too long or produce too much data", () => {
  const range = '{"$range": [0, 5000]}';
  const inner = `{"$map": {"input": ${range}, "in": 1}}`;
  const double = '["$$value", "$$value"]';
  checkExpressionCases([
    [
      `{"$size": {"$map": {"input": ${range}, "in": {"$size": ${inner}}}}}`,
      "{}",
      "146 Expression needs more than 10000000 steps",
    ],
    [
      `{"$reduce": {"input": ${range}, "initialValue": 1, "in": ${double}}}`,
      "{}",
      "10334 Result of $reduce is larger than 67108864 bytes, or nested too deep",
    ],
    [
      `{"$reduce": {"input": ${range}, "initialValue": 1, "in": ["$$value"]}}`,
      "{}",
      "10334 Result of $reduce is larger than 67108864 bytes, or nested too deep",
    ],
  ]);
});
