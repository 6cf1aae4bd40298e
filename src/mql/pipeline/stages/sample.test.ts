import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../../bson/extended-json.ts";
import type { BsonArray } from "../../../bson/types.ts";
import {
  checkPipelineCases,
  runPipeline,
  pipelineSourcesOf,
  testContext,
} from "../../../../test/support/pipeline-cases.ts";

test("$sample gives each document the same chance", () => {
  const documents = Array.from({ length: 10 }, (_, at) => new Map([["at", at]]));
  const counts = documents.map(() => 0);
  let state = 1;
  const random = () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
  const run = { sources: pipelineSourcesOf({}), context: { ...testContext, random } };
  const stages = parseExtendedJson(`[{"$sample":{"size":3}}]`) as BsonArray;
  for (let round = 0; round < 1000; round++) {
    const sample = runPipeline(stages, documents, run).map((each) => each.get("at") as number);
    assert.equal(new Set(sample).size, 3);
    for (const at of sample) counts[at] = (counts[at] as number) + 1;
  }
  for (const count of counts) assert.ok(count > 230 && count < 370, `counts are ${counts.join()}`);
});

test("$sample gives all documents if there are fewer, and refuses wrong arguments", () => {
  checkPipelineCases([
    [`[{"$sample":{"size":5}},{"$count":"n"}]`, `[{},{}]`, `[{"n":2}]`],
    [`[{"$sample":{}}]`, "[]", "28749 $sample stage must specify a size"],
    [`[{"$sample":{"size":0}}]`, "[]", "28747 size argument to $sample must be a positive integer"],
    [`[{"$sample":{"size":"a"}}]`, "[]", "28746 size argument to $sample must be a number"],
    [`[{"$sample":1}]`, "[]", "28745 the $sample stage specification must be an object"],
  ]);
});
