import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import type { BsonArray } from "../../bson/types.ts";
import {
  runPipeline,
  pipelineSourcesOf,
  testContext,
} from "../../../test/support/pipeline-cases.ts";

/** Runs a $lookup on many documents; returns how often it read the other collection. */
function searches(lookup: string, count: number): number {
  const own = pipelineSourcesOf({ o: `[{"_id":0,"k":0},{"_id":1,"k":1},{"_id":2,"k":1}]` });
  let read = 0;
  const sources = {
    find: (...[from, filter]: Parameters<typeof own.find>) => {
      read++;
      return own.find(from, filter);
    },
  };
  const documents = Array.from(
    { length: count },
    (_, at) =>
      new Map([
        ["_id", at],
        ["k", at % 3],
      ]),
  );
  const stages = parseExtendedJson(`[{"$lookup":{"from":"o","as":"j",${lookup}}}]`) as BsonArray;
  const results = runPipeline(stages, documents, { sources, context: testContext });
  results.forEach((result, at) => {
    assert.equal((result.get("j") as BsonArray).length, [1, 2, 0][at % 3]);
  });
  return read;
}

test("$lookup reads the other collection once for many documents", () => {
  assert.equal(searches(`"localField":"k","foreignField":"k"`, 1), 1);
  assert.ok(searches(`"localField":"k","foreignField":"k"`, 5000) < 20);
  const match = `{"$match":{"$expr":{"$eq":["$k","$$v"]}}}`;
  assert.equal(searches(`"let":{"v":"$k"},"pipeline":[${match}]`, 100), 100);
});

test("$lookup runs a pipeline without variables once", () => {
  let read = 0;
  const sources = {
    *find() {
      read++;
      yield Buffer.from([5, 0, 0, 0, 0]);
    },
  };
  const stages = parseExtendedJson(
    `[{"$lookup":{"from":"o","as":"j","pipeline":[]}}]`,
  ) as BsonArray;
  const documents = [new Map([["a", 1]]), new Map([["a", 2]])];
  const results = runPipeline(stages, documents, { sources, context: testContext });
  assert.deepEqual(
    results.map((each) => each.get("j")),
    [[new Map()], [new Map()]],
  );
  assert.equal(read, 1);
});
