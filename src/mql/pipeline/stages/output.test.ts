import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson, printExtendedValue } from "../../../bson/extended-json.ts";
import type { BsonArray } from "../../../bson/types.ts";
import { compilePipeline } from "../compile-pipeline.ts";
import { checkPipelineCases, testContext } from "../../../../test/support/pipeline-cases.ts";

function endOf(stage: string) {
  const end = compilePipeline(parseExtendedJson(`[${stage}]`) as BsonArray, testContext).end;
  return { into: end?.into, argument: printExtendedValue(end?.argument ?? null) };
}

test("$out and $merge are the end of a pipeline, with all their options", () => {
  assert.deepEqual(endOf(`{"$out":"a"}`), { into: { collection: "a" }, argument: "{}" });
  assert.deepEqual(endOf(`{"$out":{"db":"d","coll":"a"}}`).into, {
    database: "d",
    collection: "a",
  });
  assert.deepEqual(endOf(`{"$merge":"a"}`), {
    into: { collection: "a" },
    argument: `{"on":["_id"],"whenMatched":"merge","whenNotMatched":"insert"}`,
  });
  const merge = `{"into":{"db":"d","coll":"a"},"on":["x","y"],
    "whenMatched":[{"$set":{"n":"$$new.n"}}]}`;
  assert.deepEqual(endOf(`{"$merge":${merge}}`), {
    into: { database: "d", collection: "a" },
    argument:
      `{"on":["x","y"],"whenMatched":[{"$set":{"n":"$$new.n"}}],"whenNotMatched":"insert",` +
      `"let":{"new":"$$ROOT"}}`,
  });
});

test("$out and $merge refuse wrong arguments", () => {
  checkPipelineCases([
    [`[{"$out":1}]`, "[]", "16990 $out only supports a string or object argument, but found int"],
    [`[{"$out":"a$b"}]`, "[]", "73 invalid $out target namespace: a$b"],
    [`[{"$merge":1}]`, "[]", "14 $merge requires a string or object argument, but found int"],
    [`[{"$merge":{}}]`, "[]", "40414 BSON field '$merge.into' is missing but a required field"],
    [
      `[{"$merge":{"into":"a","whenMatched":"x"}}]`,
      "[]",
      "2 Enumeration value 'x' for field 'whenMatched' is not a valid value.",
    ],
    [
      `[{"$merge":{"into":"a","whenMatched":"fail","whenNotMatched":"discard"}}]`,
      "[]",
      "51181 Combination of $merge modes 'whenMatched: fail' and 'whenNotMatched: discard' is " +
        "not " +
        "supported",
    ],
    [`[{"$merge":{"into":"a","on":["b","b"]}}]`, "[]", "31465 Found a duplicate field 'b'"],
    [
      `[{"$merge":{"into":"a","let":{"b":1}}}]`,
      "[]",
      "51199 Cannot use 'let' variables with 'whenMatched: merge' mode",
    ],
    [
      `[{"$merge":{"into":"a","whenMatched":[{"$set":{"a":"$$b"}}]}}]`,
      "[]",
      "17276 Invalid $set :: caused by :: Use of undefined variable: b",
    ],
    [
      `[{"$merge":{"into":"a","whenMatched":[{"$group":{}}]}}]`,
      "[]",
      "72 $group is not allowed to be used within an update",
    ],
  ]);
});
