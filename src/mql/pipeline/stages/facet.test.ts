import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../../bson/extended-json.ts";
import { isArray } from "../../../bson/types.ts";
import type { BsonArray } from "../../../bson/types.ts";
import {
  checkPipelineCases,
  runPipeline,
  pipelineSourcesOf,
  testContext,
} from "../../../../test/support/pipeline-cases.ts";

test("$facet gives the same documents to several pipelines", () => {
  checkPipelineCases([
    [
      `[{"$facet":{"all":[],"few":[{"$skip":1},{"$limit":1}],"n":[{"$match":{"a":{"$gt":1}}},
        {"$count":"n"}],
        "none":[{"$match":{"a":9}}]}}]`,
      `[{"a":1},{"a":2},{"a":3}]`,
      `[{"all":[{"a":1},{"a":2},{"a":3}],"few":[{"a":2}],"n":[{"n":2}],"none":[]}]`,
    ],
    [`[{"$facet":{"a":[{"$count":"n"}]}}]`, `[]`, `[{"a":[]}]`],
    [
      `[{"$facet":{}}]`,
      "[]",
      "40169 the $facet specification must be a non-empty object, but found: $facet: {}",
    ],
    [`[{"$facet":{"a":1}}]`, "[]", "40170 arguments to $facet must be arrays, a is type int"],
  ]);
});

test("$facet stops reading when all its pipelines have finished", () => {
  const stages = parseExtendedJson(`[{"$facet":{"a":[{"$limit":3}],"b":[{"$limit":200}]}}]`);
  let read = 0;
  const documents = {
    *[Symbol.iterator]() {
      while (true) yield new Map([["_id", read++]]);
    },
  };
  const run = { sources: pipelineSourcesOf({}), context: testContext };
  const [result] = runPipeline(stages as BsonArray, documents, run);
  const lengths = [...(result?.values() ?? [])].map((each) => isArray(each) && each.length);
  assert.deepEqual(lengths, [3, 200]);
  assert.ok(read < 1000, `${read} documents were read`);
});
