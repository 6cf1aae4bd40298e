import { test } from "node:test";
import { checkPipelineCases } from "../../../test/support/pipeline-cases.ts";
import { TextIndex } from "../filter/text/text-index.ts";

const searchIndexes = { text: new TextIndex({ weights: [["t", 1]] }) };

test("$meta returns the metadata of each document", () => {
  const text = `{"$match":{"$text":{"$search":"coffee"}}}`;
  const documents = `[{"_id":1,"t":"tea and coffee and more"},{"_id":2,"t":"coffee"},{"_id":3,
    "t":"tea"}]`;
  const score = `{"$meta":"textScore"}`;
  const isBetter = `{"$gt":[${score},0.8]}`;
  checkPipelineCases(
    [
      [
        `[${text},{"$sort":{"s":${score}}},{"$project":{"b":${isBetter}}}]`,
        documents,
        `[{"_id":2,"b":true},{"_id":1,"b":false}]`,
      ],
      [
        `[${text},{"$project":{"x":1}},{"$sort":{"s":${score}}},{"$limit":1}]`,
        documents,
        `[{"_id":2}]`,
      ],
      [
        `[{"$geoNear":{"near":[0,0],"distanceField":"d"}},
          {"$project":{"m":{"$meta":"geoNearDistance"}}}]`,
        `[{"_id":1,"p":[0,2]},{"_id":2,"p":[0,1]}]`,
        `[{"_id":2,"m":1.0},{"_id":1,"m":2.0}]`,
      ],
    ],
    { searchIndexes, isWhole: true },
  );
});

test("$meta is rejected where the metadata is not available", () => {
  const refusal = "40218 query requires text score metadata, but it is not available";
  checkPipelineCases(
    [
      [`[{"$project":{"s":{"$meta":"textScore"}}}]`, "[]", refusal],
      [
        `[{"$match":{"$text":{"$search":"a"}}},{"$group":{"_id":1}},
          {"$set":{"s":{"$meta":"textScore"}}}]`,
        "[]",
        refusal,
      ],
      [
        `[{"$limit":1},{"$match":{"$text":{"$search":"a"}}}]`,
        "[]",
        "17313 $match with $text is only allowed as the first pipeline stage",
      ],
    ],
    { searchIndexes },
  );
});
