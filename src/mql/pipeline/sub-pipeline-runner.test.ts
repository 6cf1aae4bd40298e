import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import type { BsonArray } from "../../bson/types.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { toDecodedDocument } from "../mql-document.ts";
import { skipYieldPoints } from "../steps.ts";
import { pipelineSourcesOf, testContext } from "../../../test/support/pipeline-cases.ts";
import { compilePipeline } from "./compile-pipeline.ts";
import { SubPipelineRunner } from "./sub-pipeline-runner.ts";

function inner(pipeline: string): SubPipelineRunner {
  const stages = parseExtendedJson(pipeline) as BsonArray;
  return new SubPipelineRunner(compilePipeline(stages, testContext), testContext);
}

test("SubPipelineRunner pushes down the indexable filter and evaluates the rest itself", () => {
  const filters: (FilterNode | undefined)[] = [];
  const own = pipelineSourcesOf({ c: `[{"a":1,"b":3},{"a":1,"b":1},{"a":1,"b":2},{"a":2,"b":0}]` });
  const sources = {
    find: (...[from, filter]: Parameters<typeof own.find>) => {
      filters.push(filter);
      return own.find(from, filter);
    },
  };
  const pipeline = inner(`[{"$match":{"a":1}},{"$sort":{"b":1}},{"$skip":1},{"$limit":1}]`);
  const found = [...skipYieldPoints(pipeline.runFrom({ collection: "c" }, sources))].map(
    toDecodedDocument,
  );
  assert.deepEqual(found, [
    new Map([
      ["a", 1],
      ["b", 2],
    ]),
  ]);
  assert.deepEqual(filters, [{ kind: "compare", path: "a", operator: "eq", value: 1 }]);
});

test("SubPipelineRunner reports the fields it reads and whether it produces its own documents", () => {
  const grouping = inner(`[{"$match":{"a":1}},{"$sort":{"b.c":1}},{"$group":{"_id":"$d"}}]`);
  assert.deepEqual([...(grouping.fields ?? [])].sort(), ["a", "b", "d"]);
  assert.equal(grouping.isSource, false);
  assert.equal(inner(`[{"$limit":1}]`).fields, undefined);
  assert.equal(inner(`[{"$documents":[]}]`).isSource, true);
});
