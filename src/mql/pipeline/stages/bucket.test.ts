import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const documents = `[{"v":1},{"v":5},{"v":12},{"v":5.5},{"v":30},{"v":"x"}]`;

test("$bucket groups by ranges", () => {
  checkPipelineCases([
    [
      `[{"$bucket":{"groupBy":"$v","boundaries":[0,5,20],"default":"other"}}]`,
      documents,
      `[{"_id":0,"count":1},{"_id":5,"count":3},{"_id":"other","count":2}]`,
    ],
    [
      `[{"$bucket":{"groupBy":"$v","boundaries":[0,100],"output":{"s":{"$sum":"$v"}}}}]`,
      `[{"v":1},{"v":99}]`,
      `[{"_id":0,"s":100}]`,
    ],
  ]);
});

test("$bucket needs a default for values outside all ranges", () => {
  checkPipelineCases([
    [
      `[{"$bucket":{"groupBy":"$v","boundaries":[0,5]}}]`,
      `[{"v":5}]`,
      "40066 $switch could not find a matching branch for an input, and no default was specified.",
    ],
  ]);
});

test("$bucket refuses wrong arguments", () => {
  const bucket = (more: string) => `[{"$bucket":{"groupBy":"$v",${more}}}]`;
  checkPipelineCases([
    [
      bucket(`"boundaries":[1]`),
      "[]",
      "40192 The $bucket 'boundaries' field must have at least 2 values, but found 1 value(s).",
    ],
    [
      bucket(`"boundaries":[2,1]`),
      "[]",
      "40194 The 'boundaries' option to $bucket must be sorted, but elements 0 and 1 are not in " +
        "ascending order (2 is not less than 1).",
    ],
    [
      bucket(`"boundaries":[1,"a"]`),
      "[]",
      "40193 All values in the the 'boundaries' option to $bucket must have the same type. Found " +
        "conflicting types int and string.",
    ],
    [
      bucket(`"boundaries":[1,3],"default":2`),
      "[]",
      "40199 The $bucket 'default' field must be less than the lowest boundary or greater than " +
        "or " +
        "equal to the highest boundary.",
    ],
    [bucket(`"x":1`), "[]", "40197 Unrecognized option to $bucket: x."],
  ]);
});

test("$sortByCount returns the most frequent value first", () => {
  checkPipelineCases([
    [
      `[{"$sortByCount":"$v"}]`,
      `[{"v":1},{"v":2},{"v":2}]`,
      `[{"_id":2,"count":2},{"_id":1,"count":1}]`,
    ],
    [`[{"$sortByCount":{"$toUpper":"$v"}}]`, `[{"v":"a"},{"v":"A"}]`, `[{"_id":"A","count":2}]`],
    [
      `[{"$sortByCount":"v"}]`,
      "[]",
      "40148 the sortByCount field must be defined as a $-prefixed path or an expression inside " +
        "an " +
        "object",
    ],
  ]);
});
