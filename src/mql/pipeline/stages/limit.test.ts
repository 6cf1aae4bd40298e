import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const documents = `[{"a":1},{"a":2},{"a":3},{"a":4},{"a":5}]`;

test("$limit and $skip take a part of the documents", () => {
  checkPipelineCases([
    [`[{"$limit":2}]`, documents, `[{"a":1},{"a":2}]`],
    [`[{"$skip":3}]`, documents, `[{"a":4},{"a":5}]`],
    [`[{"$skip":1},{"$limit":3},{"$skip":1},{"$limit":9}]`, documents, `[{"a":3},{"a":4}]`],
    [`[{"$limit":2},{"$skip":2}]`, documents, `[]`],
    [`[{"$limit":3},{"$match":{"a":{"$gt":2}}},{"$limit":1}]`, documents, `[{"a":3}]`],
    [`[{"$skip":0},{"$limit":{"$numberLong":"1"}}]`, documents, `[{"a":1}]`],
  ]);
});

test("$limit and $skip reject invalid counts", () => {
  checkPipelineCases([
    [`[{"$limit":0}]`, "[]", "15958 the limit must be positive"],
    [
      `[{"$limit":-1}]`,
      "[]",
      "5107201 invalid argument to $limit stage: Expected a non-negative number in: $limit: -1",
    ],
    [
      `[{"$limit":"a"}]`,
      "[]",
      `5107201 invalid argument to $limit stage: Expected a number in: $limit: "a"`,
    ],
    [
      `[{"$skip":1.5}]`,
      "[]",
      "5107200 invalid argument to $skip stage: Expected an integer: $skip: 1.5",
    ],
  ]);
});
