import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const documents = `[{"_id":1,"a":3},{"_id":2,"a":1},{"_id":3},{"_id":4,"a":2},{"_id":5,"a":1}]`;

test("$sort orders documents, and keeps only as many as a later $limit needs", () => {
  checkPipelineCases([
    [
      `[{"$sort":{"a":1,"_id":-1}},{"$project":{"_id":1}}]`,
      documents,
      `[{"_id":3},{"_id":5},{"_id":2},{"_id":4},{"_id":1}]`,
    ],
    [
      `[{"$sort":{"a":-1}},{"$project":{"a":1}},{"$skip":1},{"$limit":2}]`,
      documents,
      `[{"_id":4,"a":2},{"_id":2,"a":1}]`,
    ],
    [
      `[{"$addFields":{"b":{"$multiply":["$a",-1]}}},{"$sort":{"b":1}},{"$match":{"a":{"$lt":3}}},
        {"$limit":2},{"$project":{"a":1}}]`,
      documents,
      `[{"_id":4,"a":2},{"_id":2,"a":1}]`,
    ],
    [`[{"$sort":{}}]`, "[]", "15976 $sort stage must have at least one sort key"],
    [`[{"$sort":5}]`, "[]", "15973 the $sort key specification must be an object"],
  ]);
});
