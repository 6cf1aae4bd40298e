import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

test("$match takes the documents that its filter matches", () => {
  checkPipelineCases([
    [`[{"$match":{"a":{"$gt":1}}}]`, `[{"a":1},{"a":2},{"b":3}]`, `[{"a":2}]`],
    [
      `[{"$limit":2},{"$match":{"$expr":{"$eq":["$a","$b"]}}}]`,
      `[{"a":1,"b":1},{"a":2}]`,
      `[{"a":1,"b":1}]`,
    ],
    [`[{"$match":1}]`, "[]", "15959 the match filter must be an expression in an object"],
    [
      `[{"$match":{"a":{"$near":[0,0]}}}]`,
      "[]",
      "5626500 $geoNear, $near, and $nearSphere are not allowed in this context, as these " +
        "operators require sorting geospatial data. If you do not need sort, consider using " +
        "$geoWithin instead.",
    ],
  ]);
});
