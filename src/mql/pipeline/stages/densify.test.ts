import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

function densify(range: string, more = ""): string {
  return `[{"$densify":{"field":"v",${more}"range":${range}}}]`;
}

const byKey = `"partitionByFields":["k"],`;

test("$densify fills gaps between numbers", () => {
  checkPipelineCases([
    [
      densify(`{"step":1,"bounds":"full"}`),
      `[{"v":4},{"v":0,"x":1},{"v":2.5},{}]`,
      `[{},{"v":0,"x":1},{"v":1},{"v":2},{"v":2.5},{"v":3},{"v":4}]`,
    ],
    [
      densify(`{"step":2,"bounds":[0,7]}`),
      `[{"v":-3},{"v":3},{"v":9}]`,
      `[{"v":-3},{"v":0},{"v":2},{"v":3},{"v":4},{"v":6},{"v":9}]`,
    ],
    [densify(`{"step":2,"bounds":[0,4]}`), "[]", `[{"v":0},{"v":2}]`],
    [
      densify(`{"step":1,"bounds":"partition"}`, byKey),
      `[{"k":"a","v":0},{"k":"a","v":2},{"k":"b","v":5},{"k":"b","v":6}]`,
      `[{"k":"a","v":0},{"k":"a","v":1},{"k":"a","v":2},{"k":"b","v":5},{"k":"b","v":6}]`,
    ],
    [
      densify(`{"step":1,"bounds":"full"}`, byKey),
      `[{"k":"a","v":0},{"k":"b","v":2}]`,
      `[{"k":"a","v":0},{"k":"b","v":0},{"k":"b","v":1},{"k":"b","v":2},{"k":"a","v":1},
        {"k":"a","v":2}]`,
    ],
    [
      densify(`{"step":1,"bounds":[0,2]}`, byKey),
      `[{"k":"a","v":1}]`,
      `[{"k":"a","v":0},{"k":"a","v":1}]`,
    ],
  ]);
});

test("$densify refuses wrong arguments", () => {
  checkPipelineCases([
    [
      densify(`{"step":0,"bounds":"full"}`),
      "[]",
      "5733401 The step parameter in a range statement must be a strictly positive numeric value",
    ],
    [
      densify(`{"step":1,"bounds":"x"}`),
      "[]",
      "5946802 Bounds string must either be 'full' or 'partition'",
    ],
    [
      densify(`{"step":1,"bounds":[1]}`),
      "[]",
      "5733403 A bounding array in a range statement must have exactly two elements",
    ],
    [
      densify(`{"step":1,"bounds":[1,2.5]}`),
      "[]",
      "5876900 Upper bound, lower bound, and step must all have the same type",
    ],
    [
      `[{"$densify":{"field":"v"}}]`,
      "[]",
      "40414 BSON field '$densify.range' is missing but a required field",
    ],
    [
      densify(`{"step":1,"bounds":"full"}`),
      `[{"v":"x"}]`,
      "5733201 Densify field type must be numeric or a date",
    ],
    [
      densify(`{"step":1,"bounds":[0,1000000]}`),
      `[]`,
      "5897900 Generated 500001 documents in $densify, which is over the limit of 500000",
    ],
  ]);
});
