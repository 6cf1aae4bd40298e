import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const documents = `[{"_id":1,"k":"a","t":1,"v":1},{"_id":2,"k":"b","t":1,"v":2},{"_id":3,"k":"a",
  "t":5,"v":3},
  {"_id":4,"k":"a","t":2,"v":4},{"_id":5,"k":"b","t":2,"v":5}]`;

function windows(output: string, more = `"partitionBy":"$k","sortBy":{"t":1},`): string {
  return `[{"$setWindowFields":{${more}"output":${output}}},{"$project":{"k":0,"t":0,"v":0}}]`;
}

test("$setWindowFields supports document windows", () => {
  checkPipelineCases([
    [
      windows(
        `{"s":{"$sum":"$v","window":{"documents":["unbounded","current"]}},
          "n":{"$documentNumber":{}}}`,
      ),
      documents,
      `[{"_id":1,"s":1,"n":1},{"_id":4,"s":5,"n":2},{"_id":3,"s":8,"n":3},{"_id":2,"s":2,"n":1},
        {"_id":5,"s":7,"n":2}]`,
    ],
    [
      windows(
        `{"a":{"$push":"$v","window":{"documents":[-1,1]}},"x.y":{"$max":"$v"}}`,
        `"sortBy":{"_id":1},`,
      ),
      documents,
      `[{"_id":1,"a":[1,2],"x":{"y":5}},{"_id":2,"a":[1,2,3],"x":{"y":5}},{"_id":3,"a":[2,3,4],
        "x":{"y":5}},
        {"_id":4,"a":[3,4,5],"x":{"y":5}},{"_id":5,"a":[4,5],"x":{"y":5}}]`,
    ],
    [
      windows(
        `{"a":{"$push":"$v","window":{"documents":[1,2]}},"s":{"$sum":"$v",
          "window":{"documents":[4,5]}}}`,
        `"sortBy":{"_id":1},`,
      ),
      documents,
      `[{"_id":1,"a":[2,3],"s":5},{"_id":2,"a":[3,4],"s":0},{"_id":3,"a":[4,5],"s":0},{"_id":4,
        "a":[5],"s":0},
        {"_id":5,"a":[],"s":0}]`,
    ],
    [windows(`{"n":{"$sum":1}}`, ""), `[{"_id":2},{"_id":1}]`, `[{"_id":2,"n":2},{"_id":1,"n":2}]`],
  ]);
});

test("$setWindowFields supports range and time windows", () => {
  const date = (day: number) => `{"$date":"2024-01-${day}T00:00:00Z"}`;
  checkPipelineCases([
    [
      windows(
        `{"a":{"$push":"$v","window":{"range":[-1,1]}},"c":{"$push":"$v",
          "window":{"range":["current","unbounded"]}}}`,
        `"sortBy":{"t":1},`,
      ),
      documents,
      `[{"_id":1,"a":[1,2,4,5],"c":[1,2,4,5,3]},{"_id":2,"a":[1,2,4,5],"c":[1,2,4,5,3]},
        {"_id":4,"a":[1,2,4,5],"c":[4,5,3]},{"_id":5,"a":[1,2,4,5],"c":[4,5,3]},{"_id":3,"a":[3],
          "c":[3]}]`,
    ],
    [
      windows(
        `{"a":{"$push":"$v","window":{"range":[-2,"current"],"unit":"day"}}}`,
        `"sortBy":{"t":1},`,
      ),
      `[{"t":${date(10)},"v":1},{"t":${date(12)},"v":2},{"t":${date(13)},"v":3}]`,
      `[{"a":[1]},{"a":[1,2]},{"a":[2,3]}]`,
    ],
  ]);
});

test("$setWindowFields refuses wrong arguments", () => {
  checkPipelineCases([
    [windows(`{"a":{"$foo":1}}`), "[]", "9 Unrecognized window function, $foo"],
    [windows(`{"a":{"x":1}}`), "[]", "9 Expected a $-prefixed window function, x"],
    [windows(`{"a":{"$sum":1,"x":1}}`), "[]", "9 Window function found an unknown argument: x"],
    [
      windows(`{"a":{"$sum":1,"window":{"documents":[1,0]}}}`),
      "[]",
      "5339900 Lower bound must not exceed upper bound: [1, 0]",
    ],
    [
      windows(`{"a":{"$sum":1,"window":{"documents":[0,1]}}}`, ""),
      "[]",
      "5339901 Document-based bounds require a sortBy",
    ],
    [
      windows(`{"a":{"$sum":1,"window":{"range":[0,1]}}}`, `"sortBy":{"t":-1},`),
      "[]",
      "8947401 Range-based bounds require an ascending sortBy",
    ],
    [
      windows(`{"a":{"$sum":1,"window":{"range":[0,1]}}}`, `"sortBy":{"t":1},`),
      `[{"t":"x"}]`,
      "5429414 Invalid range: Expected the sortBy field to be a number, but it was string",
    ],
    [
      windows(`{"a":{"$sum":1},"a.b":{"$sum":1}}`),
      "[]",
      "6307900 $setWindowFields 'output' specification contains two conflicting paths",
    ],
    [
      windows(`{"a":{"$sum":1}}`, `"partitionBy":"$k",`),
      `[{"k":[1]}]`,
      "14 An expression used to partition cannot evaluate to value of type array",
    ],
  ]);
});
