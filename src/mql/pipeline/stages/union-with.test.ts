import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

test("$unionWith adds the documents of another collection", () => {
  checkPipelineCases(
    [
      [`[{"$unionWith":"o"}]`, `[{"_id":1}]`, `[{"_id":1},{"_id":5,"a":1},{"_id":6,"a":2}]`],
      [
        `[{"$unionWith":{"coll":"o","pipeline":[{"$match":{"a":2}},{"$project":{"_id":0}}]}},
          {"$limit":2}]`,
        `[{"_id":1}]`,
        `[{"_id":1},{"a":2}]`,
      ],
      [
        `[{"$unionWith":{"pipeline":[{"$documents":[{"a":1}]}]}},{"$match":{"a":1}}]`,
        `[{"_id":1},{"_id":2,"a":1}]`,
        `[{"_id":2,"a":1},{"a":1}]`,
      ],
      [
        `[{"$unionWith":5}]`,
        "[]",
        "9 the $unionWith stage specification must be an object or string, but found int",
      ],
      [`[{"$unionWith":{"x":5}}]`, "[]", "40415 BSON field '$unionWith.x' is an unknown field."],
      [
        `[{"$unionWith":{"pipeline":[]}}]`,
        "[]",
        "9 $unionWith stage without explicit collection must have a pipeline with $documents as " +
          "first stage",
      ],
    ],
    { collections: { o: `[{"_id":5,"a":1},{"_id":6,"a":2}]` } },
  );
});
