import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { testContext } from "../../../test/support/pipeline-cases.ts";
import { compilePipeline } from "./compile-pipeline.ts";
import { SubPipelineRunner } from "./sub-pipeline-runner.ts";

const documents: readonly BsonDocument[] = Array.from({ length: 30 }, (_, at) => {
  return new Map<string, BsonValue>([
    ["_id", at],
    ["k", at],
    ["text", "x".repeat(200_000)],
  ]);
});

const foreign = documents.map((each) => encodeDocument(new Map([...each, ["zero", 0]])));

const stages = [
  `{"$sort":{"k":-1}}`,
  `{"$group":{"_id":"$k","all":{"$push":"$text"}}}`,
  `{"$sample":{"size":30}}`,
  `{"$bucketAuto":{"groupBy":"$k","buckets":3,"output":{"text":{"$last":"$text"}}}}`,
  `{"$densify":{"field":"k","range":{"step":1,"bounds":"full"}}}`,
  `{"$facet":{"a":[{"$sort":{"k":1}}],"b":[{"$match":{}}]}}`,
  `{"$setWindowFields":{"sortBy":{"k":1},"output":{"n":{"$sum":"$k"}}}}`,
  `{"$lookup":{"from":"o","localField":"_id","foreignField":"k","as":"j"}}`,
  `{"$lookup":{"from":"o","pipeline":[{"$sort":{"k":1}}],"as":"j"}}`,
  `{"$graphLookup":{"from":"o","startWith":0,"connectFromField":"_id",
    "connectToField":"zero","as":"j"}}`,
];

test("stages charge buffered documents to the shared query memory until they end", () => {
  const sources = { find: () => foreign };
  for (const stage of stages) {
    for (const wanted of [1, Number.POSITIVE_INFINITY]) {
      let held = 0;
      let most = 0;
      const memory = {
        hold: (bytes: number) => (most = Math.max(most, (held += bytes))),
        release: (bytes: number) => (held -= bytes),
      };
      const context = { ...testContext, memory };
      const pipeline = parseExtendedJson(`[${stage}]`) as BsonArray;
      const inner = new SubPipelineRunner(compilePipeline(pipeline, context), context);
      let count = 0;
      for (const each of inner.runOn(documents, sources)) {
        if (each !== undefined && ++count === wanted) break;
      }
      assert.ok(most > 1_500_000 || wanted === 1, `${stage} has held ${most} bytes`);
      assert.equal(held, 0, `${stage} holds after ${count} results`);
    }
  }
});
