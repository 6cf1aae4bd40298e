import { test } from "node:test";
import { checkPipelineCases } from "../../../test/support/pipeline-cases.ts";
import { TextIndex } from "../filter/text/text-index.ts";

const searchIndexes = { text: new TextIndex({ weights: [["t", 1]] }) };

test("$meta is available inside $facet, and leaves no field in the results", () => {
  const text = `{"$match":{"$text":{"$search":"coffee"}}}`;
  const documents = `[{"_id":1,"t":"tea and coffee and more"},{"_id":2,"t":"coffee"},{"_id":3,
    "t":"tea"}]`;
  const score = `{"$meta":"textScore"}`;
  const isBetter = `{"$gt":[${score},0.8]}`;
  checkPipelineCases(
    [
      [
        `[${text},{"$facet":{"a":[{"$sort":{"s":${score}}},{"$project":{"b":${isBetter}}}],
          "b":[{"$project":{"x":1}},{"$sort":{"s":${score}}}],
          "c":[{"$project":{"t":0}},{"$sort":{"s":${score}}}],
          "d":[{"$skip":1},{"$replaceWith":"$$ROOT"}]}}]`,
        documents,
        `[{"a":[{"_id":2,"b":true},{"_id":1,"b":false}],"b":[{"_id":2},{"_id":1}],
          "c":[{"_id":2},{"_id":1}],"d":[{"_id":2,"t":"coffee"}]}]`,
      ],
      [
        `[{"$geoNear":{"near":[0,0],"distanceField":"d"}},{"$facet":{"a":[
          {"$project":{"m":{"$meta":"geoNearDistance"},"at":{"$meta":"geoNearPoint"}}}]}}]`,
        `[{"_id":1,"p":[0,2]},{"_id":2,"p":[0,1]}]`,
        `[{"a":[{"_id":2,"m":1.0,"at":[0,1]},{"_id":1,"m":2.0,"at":[0,2]}]}]`,
      ],
    ],
    { searchIndexes, isWhole: true },
  );
});
