import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isCronosError } from "../../base/errors.ts";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { mongoCodeOf } from "../mql-error.ts";
import { bsonDocuments } from "../../../test/support/bson-values.ts";
import {
  runPipeline,
  pipelineSourcesOf,
  testContext,
} from "../../../test/support/pipeline-cases.ts";
import { stageDefinitions } from "./stage-table.ts";

/** The option names of stages whose argument is a document. */
const options: Readonly<Record<string, string>> = {
  $bucket: "groupBy boundaries default output",
  $bucketAuto: "groupBy buckets output granularity",
  $densify: "field partitionByFields range",
  $fill: "partitionBy partitionByFields sortBy output",
  $geoNear: "near distanceField key maxDistance query includeLocs spherical",
  $graphLookup: "from as startWith connectFromField connectToField maxDepth depthField",
  $group: "_id a b",
  $lookup: "from as localField foreignField let pipeline",
  $merge: "into on let whenMatched whenNotMatched",
  $replaceRoot: "newRoot",
  $sample: "size",
  $setWindowFields: "partitionBy sortBy output",
  $unionWith: "coll pipeline",
  $unwind: "path includeArrayIndex preserveNullAndEmptyArrays",
};

/** Each of these arguments is valid for some stage. */
const shapes = [
  `{"$sum":"$a"}`,
  `{"a":{"$sum":"$a"}}`,
  `{"b":{"$push":"$$ROOT"}}`,
  `{"a":1}`,
  `{"b":-1}`,
  `{"a":{"$sum":1,"window":{"documents":[-1,1]}}}`,
  `{"b":{"$rank":{}}}`,
  `{"a":{"method":"locf"}}`,
  `{"a":{"$max":"$b","window":{"range":[-1,1]}}}`,
  `{"a":{"value":1}}`,
  `{"x":"$a"}`,
  `[0,5,10]`,
  `{"step":1,"bounds":"full"}`,
  `{"step":2,"bounds":[0,6]}`,
  `{"step":1,"bounds":"partition"}`,
  `[{"$match":{"a":1}}]`,
  `[{"$group":{"_id":"$a"}}]`,
  `[{"$set":{"a":"$$x"}}]`,
  `["a"]`,
  `[0,0]`,
  `{"$divide":["$a","$b"]}`,
  `{"a":{"$gt":0}}`,
  `{"$expr":{"$eq":["$a",{"$size":"$b"}]}}`,
].map((text) => parseExtendedJson(text));

const words = [
  ..."a b _id a.b $a $b.c $$ROOT $$x full current day R5 merge other $ a.".split(" "),
  "",
  null,
  true,
  0,
  1,
  3,
  -1,
  2.5,
  3n,
  Number.NaN,
];

const { argument } = fc.letrec<{ argument: BsonValue }>((tie) => ({
  argument: fc.oneof(
    { maxDepth: 3, depthSize: "small" },
    fc.constantFrom<BsonValue>(...words),
    fc.constantFrom(...shapes),
    fc.array(tie("argument"), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom("a", "b", "a.b", "$add", "$eq"), tie("argument")).map(mapOf),
  ),
}));

function mapOf(fields: Readonly<Record<string, BsonValue>>): BsonValue {
  return new Map(Object.entries(fields));
}

const stages = fc.constantFrom(...stageDefinitions.keys()).chain((name) => {
  const own = options[name]?.split(" ");
  const given =
    own === undefined
      ? argument
      : fc.dictionary(fc.constantFrom(...own), argument, { minKeys: own.length - 1 }).map(mapOf);
  return given.map((value) => new Map([[name, value]]));
});

test("stages return results or a query error for any argument", () => {
  const run = {
    sources: pipelineSourcesOf({ other: `[{"_id":1,"a":1,"b":[1]}]` }),
    context: testContext,
  };
  const numbered = fc.record({ a: fc.integer({ min: 0, max: 9 }), b: argument }).map(mapOf);
  const documents = fc.array(fc.oneof(numbered, bsonDocuments(2)), { maxLength: 5 });
  let count = 0;
  fc.assert(
    fc.property(fc.array(stages, { minLength: 1, maxLength: 2 }), documents, (pipeline, input) => {
      try {
        const given = input.map((each) => encodeDocument(each as ReadonlyMap<string, BsonValue>));
        runPipeline(pipeline, given, run);
        count++;
      } catch (error) {
        assert.ok(isCronosError(error), String((error as Error).stack));
        assert.notEqual(mongoCodeOf(error), undefined, error.message);
      }
    }),
    { numRuns: 3_000 },
  );
  assert.ok(count > 50, `only ${count} pipelines had results`);
});
