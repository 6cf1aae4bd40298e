import { test } from "node:test";
import { makeCollation } from "../make-collation.ts";
import { checkPipelineCases } from "../../../test/support/pipeline-cases.ts";

test("all stages compare texts by the collation of the pipeline", () => {
  const collation = makeCollation(
    new Map<string, string | number>([
      ["locale", "en"],
      ["strength", 2],
    ]),
  );
  const documents = `[{"_id":1,"a":"x"},{"_id":2,"a":"X"},{"_id":3,"a":"y"}]`;
  checkPipelineCases(
    [
      [
        `[{"$group":{"_id":"$a","n":{"$sum":1}}}]`,
        documents,
        `[{"_id":"x","n":2},{"_id":"y","n":1}]`,
      ],
      [`[{"$limit":3},{"$match":{"a":"X"}},{"$count":"n"}]`, documents, `[{"n":2}]`],
      [
        `[{"$lookup":{"from":"o","localField":"a","foreignField":"k","as":"j"}},{"$unset":"a"}]`,
        documents,
        `[{"_id":1,"j":[{"k":"X"}]},{"_id":2,"j":[{"k":"X"}]},{"_id":3,"j":[{"k":["q","Y"]}]}]`,
      ],
      [
        `[{"$bucketAuto":{"groupBy":"$a","buckets":3}}]`,
        documents,
        `[{"_id":{"min":"x","max":"y"},"count":2},{"_id":{"min":"y","max":"y"},"count":1}]`,
      ],
      [
        `[{"$setWindowFields":{"partitionBy":"$a","output":{"n":{"$sum":1}}}},{"$unset":"a"}]`,
        documents,
        `[{"_id":1,"n":2},{"_id":2,"n":2},{"_id":3,"n":1}]`,
      ],
    ],
    { collation, collections: { o: `[{"k":"X"},{"k":["q","Y"]},{"k":"z"}]` } },
  );
});
