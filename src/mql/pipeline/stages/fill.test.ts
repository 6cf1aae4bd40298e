import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const documents = `[{"k":"a","t":1,"v":1},{"k":"a","t":2,"v":null},{"k":"b","t":2,"v":9},{"k":"a",
  "t":3,"v":5},
  {"k":"b","t":3}]`;

test("$fill puts values in place of null and missing ones", () => {
  checkPipelineCases([
    [
      `[{"$fill":{"output":{"v":{"value":{"$add":["$t",10]}}}}}]`,
      `[{"t":1,"v":1},{"t":2,"v":null},{"t":3}]`,
      `[{"t":1,"v":1},{"t":2,"v":12},{"t":3,"v":13}]`,
    ],
    [
      `[{"$fill":{"partitionByFields":["k"],"sortBy":{"t":1},"output":{"v":{"method":"locf"}}}}]`,
      documents,
      `[{"k":"a","t":1,"v":1},{"k":"a","t":2,"v":1},{"k":"a","t":3,"v":5},{"k":"b","t":2,"v":9},
        {"k":"b","t":3,"v":9}]`,
    ],
    [
      `[{"$fill":{"partitionBy":"$k","sortBy":{"t":1},"output":{"v":{"method":"linear"}}}},
        {"$match":{"k":"a"}}]`,
      documents,
      `[{"k":"a","t":1,"v":1},{"k":"a","t":2,"v":3.0},{"k":"a","t":3,"v":5}]`,
    ],
  ]);
});

test("$fill refuses wrong arguments", () => {
  checkPipelineCases([
    [
      `[{"$fill":{"output":{}}}]`,
      "[]",
      "6050203 The output field in '$fill' must contain an object with at least one element",
    ],
    [
      `[{"$fill":{"output":{"a":{"method":"x"}}}}]`,
      "[]",
      "6050202 Method must be either locf or linear",
    ],
    [
      `[{"$fill":{"output":{"a":{"method":"locf","value":1}}}}]`,
      "[]",
      "6050201 Each fill output specification must have exactly one of 'method' or 'value' " +
        "fields, " +
        "not both",
    ],
  ]);
});
