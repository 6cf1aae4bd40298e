import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson, printExtendedValue } from "../../bson/extended-json.ts";
import type { BsonArray, BsonValue } from "../../bson/types.ts";
import { checkPipelineCases, testContext } from "../../../test/support/pipeline-cases.ts";
import { compilePipeline } from "./compile-pipeline.ts";

/**
 * Returns the part pushed down to the planner as JSON. `fields` lists the fields that the remaining
 * stages read.
 */
function startOf(pipeline: string): string {
  const { start } = compilePipeline(parseExtendedJson(pipeline) as BsonArray, testContext);
  if (start.kind !== "documents") return start.kind;
  const { fields, ...others } = start;
  const given = Object.entries({ ...others, fields: fields && [...fields].sort() });
  const shown = given.filter(([name, value]) => name !== "kind" && value !== undefined);
  return printExtendedValue(new Map(shown as [string, BsonValue][]));
}

test("compilePipeline() pushes leading stages down to the planner", () => {
  const cases = [
    [`[]`, `{}`],
    [`[{"$match":{}},{"$match":{"a":1}}]`, `{"filter":{"a":1}}`],
    [
      `[{"$match":{"a":1}},{"$match":{"b":2}},{"$sort":{"c":1}},{"$skip":2},{"$limit":3}]`,
      `{"filter":{"$and":[{"a":1},{"b":2}]},"sort":{"c":1},"skip":2,"limit":3}`,
    ],
    [`[{"$limit":5},{"$skip":2},{"$limit":9}]`, `{"skip":2,"limit":3}`],
    [`[{"$limit":2},{"$skip":2}]`, `{"limit":2}`],
    [`[{"$limit":2},{"$match":{"a":1}}]`, `{"limit":2}`],
    [`[{"$sort":{"a":1}},{"$match":{"b":1}}]`, `{"filter":{"b":1},"sort":{"a":1}}`],
    [`[{"$documents":[]}]`, `none`],
    [`[{"$collStats":{}}]`, `special`],
  ] as const;
  for (const [pipeline, expected] of cases) assert.equal(startOf(pipeline), expected, pipeline);
});

test("compilePipeline() moves conditions earlier if the result stays the same", () => {
  const cases = [
    [`{"$set":{"b":1}}`, `{"filter":{"a":1}}`],
    [`{"$unwind":"$a"}`, `{"filter":{"b":1}}`],
    [`{"$project":{"a":1}}`, `{"filter":{"a":1},"fields":["_id","a"]}`],
    [`{"$project":{"a":0}}`, `{"filter":{"b":1}}`],
    [`{"$lookup":{"from":"o","localField":"x","foreignField":"y","as":"b"}}`, `{"filter":{"a":1}}`],
    [`{"$group":{"_id":"$x"}}`, `{"fields":["x"]}`],
    [`{"$limit":5}`, `{"limit":5}`],
  ] as const;
  for (const [stage, expected] of cases) {
    assert.equal(startOf(`[${stage},{"$match":{"a":1,"b":1}}]`), expected, stage);
  }
});

test("compilePipeline() knows which fields are read", () => {
  const cases = [
    [
      `[{"$group":{"_id":"$a.b","n":{"$sum":"$c"},"m":{"$max":{"$add":["$d",1]}}}}]`,
      ["a", "c", "d"],
    ],
    [`[{"$count":"n"}]`, []],
    [`[{"$set":{"x":"$y"}},{"$group":{"_id":"$x"}}]`, ["x", "y"]],
    [`[{"$group":{"_id":"$$ROOT"}}]`, undefined],
  ] as const;
  for (const [pipeline, expected] of cases) {
    const { start } = compilePipeline(parseExtendedJson(pipeline) as BsonArray, testContext);
    const fields = start.kind === "documents" ? start.fields : undefined;
    assert.deepEqual(fields && [...fields].sort(), expected, pipeline);
  }
});

test("compilePipeline() limits the nesting depth of pipelines", () => {
  let pipeline = "[]";
  for (let depth = 0; depth < 21; depth++)
    pipeline = `[{"$unionWith":{"coll":"a","pipeline":${pipeline}}}]`;
  checkPipelineCases([
    [pipeline, "[]", "285 Maximum number of nested sub-pipelines exceeded. Limit is 20"],
  ]);
});

test("compilePipeline() bounds the size of results", () => {
  const push = `{"$group":{"_id":null,"all":{"$push":{"$concat":["$t","$t"]}}}}`;
  const documents = `[${Array(9)
    .fill(`{"t":"${"x".repeat(1024 * 1024)}"}`)
    .join()}]`;
  checkPipelineCases(
    [
      [
        `[${push}]`,
        documents,
        "10334 BSONObj size: 18874460 is invalid. Size must be between 0 and 16793600(16MB)",
      ],
      [`[${push},{"$project":{"n":{"$size":"$all"}}}]`, documents, `[{"_id":null,"n":9}]`],
    ],
    { isWhole: true },
  );
});
