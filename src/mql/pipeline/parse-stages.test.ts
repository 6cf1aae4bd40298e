import { test } from "node:test";
import { checkPipelineCases } from "../../../test/support/pipeline-cases.ts";

test("parseStages() rejects malformed pipelines", () => {
  const long = JSON.stringify(Array.from({ length: 1001 }, () => ({ $limit: 1 })));
  checkPipelineCases([
    [`[1]`, "[]", "14 Each element of the 'pipeline' array must be an object"],
    [`[{}]`, "[]", "40323 A pipeline stage specification object must contain exactly one field."],
    [
      `[{"$limit":1,"$skip":1}]`,
      "[]",
      "40323 A pipeline stage specification object must contain exactly one field.",
    ],
    [
      `[{"$search":{}}]`,
      "[]",
      "31082 $search needs Atlas Search, which is not supported: use $text or $vectorSearch",
    ],
    [`[{"$foo":1}]`, "[]", "40324 Unrecognized pipeline stage name: '$foo'"],
    [long, "[]", "7749501 Pipeline length must be no longer than 1000 stages"],
  ]);
});

test("parseStages() rejects stages in positions where they are not allowed", () => {
  checkPipelineCases([
    [
      `[{"$limit":1},{"$documents":[]}]`,
      "[]",
      "40602 $documents is only valid as the first stage in a pipeline",
    ],
    [`[{"$out":"a"},{"$limit":1}]`, "[]", "40601 $out can only be the final stage in the pipeline"],
    [
      `[{"$facet":{"a":[{"$out":"b"}]}}]`,
      "[]",
      "40600 $out is not allowed to be used within a $facet stage",
    ],
    [
      `[{"$lookup":{"from":"a","pipeline":[{"$merge":"b"}],"as":"c"}}]`,
      "[]",
      "51047 $merge is not allowed within a $lookup's sub-pipeline",
    ],
    [
      `[{"$unionWith":{"coll":"a","pipeline":[{"$collStats":{}}]}}]`,
      "[]",
      "31441 $collStats is not allowed within a $unionWith's sub-pipeline",
    ],
    [
      `[{"$changeStream":{}},{"$group":{"_id":1}}]`,
      "[]",
      "20 $group is not permitted in a $changeStream pipeline",
    ],
  ]);
});
