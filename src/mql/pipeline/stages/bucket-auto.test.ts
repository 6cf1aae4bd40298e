import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const values = `[{"v":3},{"v":1},{"v":2},{"v":2},{"v":8},{"v":5}]`;

function buckets(argument: string): string {
  return `[{"$bucketAuto":{"groupBy":"$v",${argument}}}]`;
}

test("$bucketAuto makes ranges of about the same size", () => {
  checkPipelineCases([
    [
      buckets(`"buckets":3`),
      values,
      `[{"_id":{"min":1,"max":3},"count":3},{"_id":{"min":3,"max":8},"count":2},
        {"_id":{"min":8,"max":8},"count":1}]`,
    ],
    [
      buckets(`"buckets":2,"output":{"a":{"$push":"$v"}}`),
      values,
      `[{"_id":{"min":1,"max":3},"a":[1,2,2]},{"_id":{"min":3,"max":8},"a":[3,5,8]}]`,
    ],
    [
      buckets(`"buckets":5`),
      `[{"v":1},{}]`,
      `[{"_id":{"min":null,"max":1},"count":1},
      {"_id":{"min":1,"max":1},"count":1}]`,
    ],
    [buckets(`"buckets":5`), "[]", "[]"],
  ]);
});

test("$bucketAuto rounds boundaries to a granularity", () => {
  checkPipelineCases([
    [
      buckets(`"buckets":3,"granularity":"R5"`),
      `[{"v":0},{"v":0},{"v":3},{"v":7},{"v":20},{"v":30}]`,
      `[{"_id":{"min":0,"max":2.5},"count":2},{"_id":{"min":2.5,"max":10.0},"count":2},
        {"_id":{"min":10.0,"max":40.0},"count":2}]`,
    ],
    [
      buckets(`"buckets":2,"granularity":"POWERSOF2"`),
      `[{"v":1},{"v":3},{"v":5},{"v":9}]`,
      `[{"_id":{"min":0.5,"max":4.0},"count":2},{"_id":{"min":4.0,"max":16.0},"count":2}]`,
    ],
  ]);
});

test("$bucketAuto refuses wrong arguments", () => {
  checkPipelineCases([
    [
      buckets(`"buckets":0`),
      "[]",
      "40243 The $bucketAuto 'buckets' field must be greater than 0, but found: 0.",
    ],
    [buckets(`"x":0`), "[]", "40245 Unrecognized option to $bucketAuto: x."],
    [buckets(`"buckets":1,"granularity":"R6"`), "[]", "40257 Unknown rounding granularity 'R6'"],
    [
      buckets(`"buckets":1,"granularity":"R5"`),
      `[{"v":"a"}]`,
      "40258 $bucketAuto can specify a 'granularity' with numeric boundaries only, but found a " +
        "value with type: string",
    ],
    [
      buckets(`"buckets":1,"granularity":"R5"`),
      `[{"v":-1}]`,
      "40260 $bucketAuto can specify a 'granularity' with non-negative numbers only, but found a " +
        "negative number",
    ],
  ]);
});
