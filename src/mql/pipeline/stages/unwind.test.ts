import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const documents = `[{"_id":1,"a":[1,{"b":2}]},{"_id":2,"a":[]},{"_id":3,"a":null},{"_id":4},
  {"_id":5,"a":9}]`;

test("$unwind makes a document for each element", () => {
  checkPipelineCases([
    [`[{"$unwind":"$a"}]`, documents, `[{"_id":1,"a":1},{"_id":1,"a":{"b":2}},{"_id":5,"a":9}]`],
    [
      `[{"$unwind":{"path":"$a","preserveNullAndEmptyArrays":true}}]`,
      documents,
      `[{"_id":1,"a":1},{"_id":1,"a":{"b":2}},{"_id":2},{"_id":3,"a":null},{"_id":4},{"_id":5,
        "a":9}]`,
    ],
    [
      `[{"$unwind":{"path":"$a","includeArrayIndex":"i"}}]`,
      documents,
      `[{"_id":1,"a":1,"i":{"$numberLong":"0"}},{"_id":1,"a":{"b":2},"i":{"$numberLong":"1"}},
        {"_id":5,"a":9,"i":null}]`,
    ],
    [
      `[{"$unwind":"$a.b"}]`,
      `[{"a":{"x":1,"b":[1,2]},"c":3},{"a":[{"b":[1]}]}]`,
      `[{"a":{"x":1,"b":1},"c":3},{"a":{"x":1,"b":2},"c":3}]`,
    ],
    [
      `[{"$unwind":"$a"},{"$match":{"b":1}}]`,
      `[{"a":[1],"b":1},{"a":[2],"b":2}]`,
      `[{"a":1,"b":1}]`,
    ],
  ]);
});

test("$unwind refuses wrong arguments", () => {
  checkPipelineCases([
    [
      `[{"$unwind":"a"}]`,
      "[]",
      "28818 path option to $unwind stage should be prefixed with a '$': a",
    ],
    [
      `[{"$unwind":5}]`,
      "[]",
      "15981 expected either a string or an object as specification for $unwind stage, got int",
    ],
    [`[{"$unwind":{}}]`, "[]", "28812 no path specified to $unwind stage"],
    [`[{"$unwind":{"x":1}}]`, "[]", "28811 unrecognized option to $unwind stage: x"],
  ]);
});
